package compat

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"millrace/internal/testkit/must"
)

// adviceLibrary is a library of the advice benchmark.
type adviceLibrary struct {
	name string
	// install returns the beginning of the producer's command line. See the command adviceload for the rest.
	install func(t *testing.T) []string
	// separator stands between the settings of a change.
	separator  string
	longLinger string
}

var adviceLibraries = []adviceLibrary{
	{"java", javaAdviceLoad, " ", "linger.ms=100"},
	{"librdkafka", func(t *testing.T) []string { return []string{python(t, pythonPackages...), "python/advice_load.py"} }, " ", "linger.ms=100"},
	{"sarama", goAdviceLoad("sarama"), ", ", "Producer.Flush.Frequency = 100*time.Millisecond"},
	{"kafka-go", goAdviceLoad("kafka-go"), ", ", "BatchTimeout: 100*time.Millisecond"},
	{"franz-go", goAdviceLoad("franz-go"), ", ", "kgo.ProducerLinger(100*time.Millisecond)"},
}

func javaAdviceLoad(t *testing.T) []string {
	args := javaProgram(t, "AdviceLoad", "org.apache.kafka:kafka-clients:"+kafkaVersion)
	return slices.Concat([]string{"java"}, slices.Insert(args, len(args)-1, "-Xmx1g"))
}

func goAdviceLoad(library string) func(*testing.T) []string {
	return func(t *testing.T) []string {
		load := filepath.Join(t.TempDir(), "adviceload")
		Run(t, javaRun, nil, "", "go", "build", "-o", load, "./adviceload")
		return []string{load, library}
	}
}

// application is a producing program, with the changes that it has got so far.
type application struct {
	style                           string
	callers, keys, rate, partitions int
	lingers                         bool // it begins with a linger time of 100 ms
	settings, topicSettings         []string
}

func (p application) equal(other application) bool { return reflect.DeepEqual(p, other) }

// measurement is a row of `millrace producers --json`.
type measurement struct {
	Library string
	Rate    float64 `json:"records_per_second"`
	Advice  advice
}

type advice struct {
	Kind, Reason, Change string
	Ways                 []way
}

type way struct{ Case, If, Change string }

// casesOfStyles are the conditions in which the author of a program recognizes it. Callers of a service have to wait.
var casesOfStyles = map[string][]string{
	"sync":         {"need-not-wait", "waits"},
	"callers":      {"must-wait", "waits"},
	"async":        {"does-not-wait"},
	"producer":     {"short-lived", "need-not-wait", "waits"},
	"transaction":  {"small-transactions", "waits"},
	"transactions": {"does-not-wait"},
}

// choose returns the way whose condition the program meets. It has no change if there is none.
func (p application) choose(a advice) way {
	if len(a.Ways) == 0 {
		return way{Change: a.Change}
	}
	for _, w := range a.Ways {
		if slices.Contains(casesOfStyles[p.style], w.Case) || w.Case == "compressible" {
			return w
		}
	}
	return way{}
}

// adviceBench runs the programs of one library.
type adviceBench struct {
	adviceLibrary
	command []string
	broker  string
}

// apply returns the program after a change. Settings reach the producer in the words of the advice, and one that it does not know ends it.
func (b *adviceBench) apply(t *testing.T, p application, kind string, w way) application {
	words := strings.Fields(w.Change)
	switch {
	case w.Case == "need-not-wait":
		p.style = "async"
	case w.Case == "short-lived":
		p.style = "sync"
	case w.Case == "small-transactions":
		p.style = "transactions"
	case kind == "partitions":
		p.partitions = must.Get(strconv.Atoi(words[len(words)-1]))
	case kind == "validation":
		p.topicSettings = []string{"--config", words[len(words)-1]}
	case kind == "errors" || kind == "quota":
		t.Fatalf("the broker hinders the producer: %s", w.Change)
	default:
		p.settings = slices.Clone(p.settings)
		for setting := range strings.SplitSeq(w.Change, b.separator) {
			p.set(setting)
		}
	}
	return p
}

// set adds a setting, or replaces the one of the same name.
func (p *application) set(setting string) {
	name := func(s string) string { return s[:strings.IndexAny(s+"=", "=:(")] }
	if i := slices.IndexFunc(p.settings, func(old string) bool { return name(old) == name(setting) }); i >= 0 {
		p.settings[i] = setting
	} else {
		p.settings = append(p.settings, setting)
	}
}

// measure runs the program on a new topic, and returns what `millrace producers` says about it. The first second is left out.
func (b *adviceBench) measure(t *testing.T, p application) measurement {
	millrace := func(args ...string) string {
		return Run(t, time.Minute, nil, "", binary(t), append(args, "-b", b.broker)...)
	}
	topic := Topic("advice")
	millrace(append([]string{"topic", "create", topic, "--partitions", strconv.Itoa(p.partitions)}, p.topicSettings...)...)
	defer millrace("topic", "delete", topic)

	args := slices.Concat(b.command, []string{b.broker, topic, p.style}, strings.Fields(fmt.Sprint(p.callers, p.keys, p.rate)), p.settings)
	producer := exec.CommandContext(within(t, time.Minute), args[0], args[1:]...)
	var complaints strings.Builder
	producer.Stderr = &complaints
	var report struct{ Producers []measurement }
	if startPrinting(t, producer).Scan() {
		time.Sleep(time.Second)
		for try := 0; try < 3 && len(report.Producers) == 0; try++ {
			if try > 0 {
				t.Log("the producer wrote nothing for two seconds")
			}
			must.OK(t, json.Unmarshal([]byte(millrace("producers", topic, "--duration", "2", "--json")), &report))
		}
	}
	_, _ = producer.Process.Kill(), producer.Wait() // the producer never ends by itself
	if producer.ProcessState.Exited() || len(report.Producers) != 1 {
		t.Fatalf("%+v: the producer has ended with %v, and the report has %d rows\n%s", p, producer.ProcessState, len(report.Producers), &complaints)
	}
	m := report.Producers[0]
	if m.Library != b.name {
		t.Errorf("the library is %s", m.Library)
	}
	t.Logf("%.0f records a second; %s: %s", m.Rate, m.Advice.Kind, m.Advice.Reason)
	return m
}
