package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// clientMetricsSettings has the settings of a client metrics subscription (KIP-714).
var clientMetricsSettings = []Setting{
	{
		Name: "interval.ms", Type: Int, Default: "300000", Valid: between(100, 3600000),
		Doc: "How often clients push their metrics.",
	},
	{
		Name: "match", Type: List, Valid: matchRule(),
		Doc: "Selects the clients that push metrics, as NAME=REGULAR_EXPRESSION; all must match. Names: " + joinComma(clientProperties) + ". Empty: all clients.",
	},
	{
		Name: "metrics", Type: List,
		Doc: "Prefixes of the names of the metrics to push; * means all.",
	},
}

var clientProperties = []string{
	"client_instance_id", "client_id", "client_software_name", "client_software_version", "client_source_address", "client_source_port",
}

// ClientMetrics has the parsed settings of a client metrics subscription.
type ClientMetrics struct {
	Metrics  []string
	Interval time.Duration
	Match    map[string]*regexp.Regexp // by the name of a client's property; the pattern must match its whole value
}

var clientMetricsByName = func() map[string]*Setting {
	byName := map[string]*Setting{}
	for i := range clientMetricsSettings {
		byName[clientMetricsSettings[i].Name] = &clientMetricsSettings[i]
	}
	return byName
}()

// ReadClientMetrics parses the settings of a client metrics subscription.
func ReadClientMetrics(values map[string]string) (ClientMetrics, error) {
	read := func(name string) (value, error) {
		s := clientMetricsByName[name]
		if text, ok := values[name]; ok {
			return s.parse(text)
		}
		return s.parse(s.Default)
	}
	interval, err := read("interval.ms")
	if err != nil {
		return ClientMetrics{}, err
	}
	metrics, err := read("metrics")
	if err != nil {
		return ClientMetrics{}, err
	}
	match, err := read("match")
	if err != nil {
		return ClientMetrics{}, err
	}
	c := ClientMetrics{Metrics: metrics.list, Interval: time.Duration(interval.n) * time.Millisecond}
	c.Match, err = parseMatch(match.list)
	return c, err
}

func matchRule() Rule {
	return Rule{Text: "NAME=EXPRESSION", check: func(v value) error {
		_, err := parseMatch(v.list)
		return err
	}}
}

func parseMatch(list []string) (map[string]*regexp.Regexp, error) {
	match := map[string]*regexp.Regexp{}
	for _, e := range list {
		name, expression, ok := strings.Cut(e, "=")
		name = strings.TrimSpace(name)
		if !ok || !slices.Contains(clientProperties, name) {
			return nil, fmt.Errorf("instead of %s write NAME=EXPRESSION, with one of the names %s", shorten(e), joinComma(clientProperties))
		}
		pattern, err := regexp.Compile(`\A(?:` + strings.TrimSpace(expression) + `)\z`)
		if err != nil {
			return nil, fmt.Errorf("in %s: %w", shorten(e), err)
		}
		match[name] = pattern
	}
	return match, nil
}

// AlterClientMetrics applies alterations to a client metrics subscription, and checks the result.
func AlterClientMetrics(current map[string]string, ops []Alteration) (Change, error) {
	return alter(current, ops, clientMetricsByName, func(name string) error {
		return malformed(name, "Unknown client metrics configuration: %s", shorten(name))
	}, func(s *Setting) string { return s.Default })
}

// DescribeClientMetrics returns the settings of a client metrics subscription with these names, or all if names is nil.
func DescribeClientMetrics(values map[string]string, names []string) []Entry {
	var out []Entry
	for i := range clientMetricsSettings {
		s := &clientMetricsSettings[i]
		if names != nil && !slices.Contains(names, s.Name) {
			continue
		}
		e := Entry{Name: s.Name, Value: &s.Default, Source: Default, Type: s.Type, Doc: s.Doc, Synonyms: []EntrySynonym{{s.Name, &s.Default, Default}}}
		if text, ok := values[s.Name]; ok {
			e.Value, e.Source = &text, DynamicClientMetrics
			e.Synonyms = []EntrySynonym{{s.Name, &text, DynamicClientMetrics}} // without the default, as in Kafka
		}
		out = append(out, e)
	}
	return out
}
