package incidents

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/process"
)

// alertPatience is how long a test waits for an alert.
const alertPatience = 3 * time.Minute

// shorten turns each minute into a second. The eight seconds on top are for what cannot be shortened, such as a restart.
func shorten(d time.Duration) time.Duration { return (8*time.Second + d/60).Round(time.Second) }

var (
	duration = regexp.MustCompile(`(\[|for: |offset )(\d+[smh])\b`)
	horizon  = regexp.MustCompile(`(predict_linear\(.*?\], )(\d+) \* 3600`)
)

// scaled shortens the ranges, offsets, waits and predictions of rules. It changes no threshold.
func scaled(rules string) string {
	rules = duration.ReplaceAllStringFunc(rules, func(text string) string {
		m := duration.FindStringSubmatch(text)
		return fmt.Sprintf("%s%.0fs", m[1], shorten(must.Get(time.ParseDuration(m[2]))).Seconds())
	})
	return horizon.ReplaceAllStringFunc(rules, func(text string) string {
		m := horizon.FindStringSubmatch(text)
		return fmt.Sprintf("%s%.0f", m[1], shorten(must.Get(time.ParseDuration(m[2]+"h"))).Seconds())
	})
}

func TestOnlyDurationsAreScaled(t *testing.T) {
	got := scaled("expr: predict_linear(a[1h], 4 * 3600) < b offset 15m > 3 * 3600\nfor: 30s")
	if want := "expr: predict_linear(a[68s], 248) < b offset 23s > 3 * 3600\nfor: 9s"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// prometheus is a server that scrapes one cluster.
type prometheus struct {
	t       *testing.T
	address string
}

// scrapeConfig returns the configuration in the comment at the head of the rules, for other nodes and another token file.
func scrapeConfig(rules string, nodes process.Group, tokenFile string) string {
	var config strings.Builder
	head, _, _ := strings.Cut(rules, "\ngroups:")
	for line := range strings.Lines(head) {
		if text, indented := strings.CutPrefix(line, "#   "); indented {
			config.WriteString(text)
		}
	}
	return strings.NewReplacer("node1:9644", nodes[0].Admin, "node2:9644", nodes[1].Admin, "node3:9644", nodes[2].Admin,
		"/etc/prometheus/millrace-token", tokenFile).Replace(config.String())
}

func startPrometheus(t *testing.T, nodes process.Group) *prometheus {
	dir, rules := t.TempDir(), string(must.Get(os.ReadFile("../alerts.yaml")))
	write := func(name, text string) string {
		must.OK(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return filepath.Join(dir, name)
	}
	write("alerts.yaml", scaled(rules))
	config := write("prometheus.yaml", "global: {scrape_interval: 2s, evaluation_interval: 2s}\nrule_files: [alerts.yaml]\n"+scrapeConfig(rules, nodes, write("token", token)))
	p := &prometheus{t, must.Get(process.FreeAddresses(1))[0]}
	server := must.Get(process.Spawn(nil, nil, "prometheus", "--config.file", config, "--storage.tsdb.path", dir, "--web.listen-address", p.address))
	t.Cleanup(server.Kill)
	eventually.NoError(t, "Prometheus scrapes both pages of all nodes", func() error {
		if up, err := p.query("up == 1"); len(up) != 2*len(nodes) {
			return fmt.Errorf("%d targets are up: %v\n%s", len(up), err, server.Tail())
		}
		return nil
	})
	return p
}

// sample is an element of a query's result.
type sample struct {
	Metric map[string]string
	Value  [2]any
}

func (p *prometheus) query(expr string) ([]sample, error) {
	resp, err := http.PostForm("http://"+p.address+"/api/v1/query", url.Values{"query": {expr}})
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	var body struct {
		Error string
		Data  struct{ Result []sample }
	}
	if err := json.NewDecoder(resp.Body).Decode(&body); err != nil || body.Error != "" {
		return nil, fmt.Errorf("%s: %s %v", expr, body.Error, err)
	}
	return body.Data.Result, nil
}

// await waits until a query has a result.
func (p *prometheus) await(expr string) {
	p.t.Helper()
	eventually.Within(p.t, alertPatience, expr, func(context.Context) error {
		if len(must.Get(p.query(expr))) == 0 {
			return fmt.Errorf("no result; these alerts have fired: %s", p.fired())
		}
		return nil
	})
}

// awaitAlert waits until an alert with some labels, given as in a query, has fired.
func (p *prometheus) awaitAlert(name string, labels ...string) {
	p.t.Helper()
	p.await(fmt.Sprintf(`count_over_time(ALERTS{alertstate="firing",alertname="Millrace%s",%s}[1h])`, name, strings.Join(labels, ",")))
}

// awaitEvaluations waits until Prometheus has watched for so long from now on, in the time of the shipped rules.
func (p *prometheus) awaitEvaluations(d time.Duration) {
	p.t.Helper()
	p.await(fmt.Sprintf("timestamp(up) > %d", time.Now().Add(shorten(d)).Unix()+2))
}

// fired lists the alerts that have fired so far, each with its group or else its topic.
func (p *prometheus) fired() (names []string) {
	for _, s := range must.Get(p.query(`count_over_time(ALERTS{alertstate="firing"}[1h])`)) {
		name := strings.TrimPrefix(s.Metric["alertname"], "Millrace")
		if group, topic := s.Metric["group"], s.Metric["topic"]; group != "" {
			name += " " + group
		} else if topic != "" {
			name += " " + topic
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// allowOnly fails if another alert has fired so far, or if a rule could not be evaluated.
func (p *prometheus) allowOnly(allowed ...string) {
	p.t.Helper()
	for _, name := range p.fired() {
		if !slices.Contains(allowed, name) {
			p.t.Errorf("the alert %s has fired", name)
		}
	}
	resp := must.Get(http.Get("http://" + p.address + "/api/v1/rules"))
	defer func() { _ = resp.Body.Close() }()
	var body struct {
		Data struct {
			Groups []struct {
				Rules []struct{ Name, LastError string }
			}
		}
	}
	must.OK(p.t, json.NewDecoder(resp.Body).Decode(&body))
	for _, rule := range body.Data.Groups[0].Rules {
		if rule.LastError != "" {
			p.t.Errorf("%s: %s", rule.Name, rule.LastError)
		}
	}
}

// panels returns the queries of the dashboard by the titles of their panels, as Grafana would send them.
func panels(t *testing.T) map[string][]string {
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	must.OK(t, json.Unmarshal(must.Get(os.ReadFile("../dashboard.json")), &dashboard))
	variables, queries := strings.NewReplacer("$job", "millrace", "$instance", ".*", "$__rate_interval", "15s"), map[string][]string{}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries[panel.Title] = append(queries[panel.Title], variables.Replace(target.Expr))
		}
	}
	return queries
}

// awaitPanel waits until a panel of the dashboard's top row shows a text: a number, or "unknown" without one.
func (p *prometheus) awaitPanel(title, want string) {
	p.t.Helper()
	expr := panels(p.t)[title][0]
	eventually.NoError(p.t, "the panel "+title, func() error {
		got := "unknown"
		if result := must.Get(p.query(expr)); len(result) > 0 {
			got = fmt.Sprint(result[0].Value[1])
		}
		if got != want {
			return fmt.Errorf("it shows %s, and not %s", strconv.Quote(got), want)
		}
		return nil
	})
}
