package config

import (
	"math"
	"os"
	"strconv"
	"strings"
	"testing"
)

// kafkaSetting is a line of testdata/kafka-4.3.1.tsv. Numbers are as there: "-" is none.
type kafkaSetting struct{ of, name, kind, least, most, def string }

func kafkaSettings(t *testing.T) (all []kafkaSetting) {
	t.Helper()
	text, err := os.ReadFile("testdata/kafka-4.3.1.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		if f := strings.Split(strings.TrimSuffix(line, "\n"), "\t"); len(f) == 6 {
			all = append(all, kafkaSetting{f[0], f[1], f[2], f[3], f[4], strings.Trim(f[5], `"`)})
		}
	}
	if len(all) < 390 {
		t.Fatalf("%d settings", len(all))
	}
	return all
}

// narrower are values that Kafka takes and Millrace refuses, with the reason.
var narrower = map[string]string{
	"broker.id=-1":                            "Kafka refuses it beside node.id, which it needs",
	"default.replication.factor=-1":           "Kafka creates no topic with it",
	"default.replication.factor=0":            "Kafka creates no topic with it",
	"group.max.session.timeout.ms=-1":         "no member could join",
	"group.max.session.timeout.ms=0":          "no member could join",
	"log.cleaner.dedupe.buffer.size=-1":       "Kafka refuses it",
	"log.cleaner.dedupe.buffer.size=0":        "Kafka refuses it",
	"log.cleaner.threads=0":                   "Kafka refuses it",
	"log.cleaner.threads=2147483647":          "Kafka refuses it, for any buffer that a machine has",
	"log.roll.jitter.ms=-1":                   "Kafka refuses it",
	"log.roll.ms=-1":                          "Kafka refuses it",
	"log.roll.ms=0":                           "Kafka refuses it",
	"max.connections=0":                       "no client could connect",
	"num.network.threads=2147483647":          "no machine runs as many",
	"num.partitions=2147483647":               "no topic could be created",
	"offset.metadata.max.bytes=-1":            "no offset could be committed",
	"offsets.topic.num.partitions=2147483647": "no group could begin",
	"replica.lag.time.max.ms=-1":              "Kafka refuses it",
	"replica.lag.time.max.ms=0":               "Kafka refuses it",

	"controller.quota.window.num=2147483647":          "no broker remembers that much",
	"controller.quota.window.size.seconds=2147483647": "no broker runs as long",
	"max.connection.creation.rate=0":                  "no client could connect",
	"quota.window.num=2147483647":                     "no broker remembers that much",
	"quota.window.size.seconds=2147483647":            "no broker runs as long",
	"transaction.state.log.num.partitions=2147483647": "no transaction could begin",
}

// Every file that Kafka starts with is one for Millrace, too.
func TestEverySettingOfKafkaIsKnown(t *testing.T) {
	for _, k := range kafkaSettings(t) {
		if k.of == "topic" {
			if topicByName[k.name] == nil && !strings.HasPrefix(k.name, "internal.") {
				t.Errorf("topic setting %s is unknown", k.name)
			}
			continue
		}
		if s := brokerByName[k.name]; s == nil {
			if knownUnsupported(k.name) == nil {
				t.Errorf("%s is unknown: %v", k.name, unknownBroker(k.name))
			}
			continue
		}
		values := []string{k.least, k.most, k.def}
		switch {
		case k.kind == "int" && k.least == "-":
			values = append(values, "-1", "0")
		case k.kind == "long" && k.least == "-":
			values = append(values, "-1", "0", strconv.Itoa(math.MaxInt64))
		case k.kind == "int" && k.most == "-":
			values = append(values, strconv.Itoa(math.MaxInt32))
		}
		for _, v := range values {
			if v == "-" || narrower[k.name+"="+v] != "" {
				continue
			}
			if _, err := Parse(strings.NewReader(k.name+"="+v+"\n"), "f"); err != nil {
				t.Errorf("%s=%s: %v", k.name, v, err)
			}
		}
	}
}
