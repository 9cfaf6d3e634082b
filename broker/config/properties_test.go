package config

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestPropertiesAreReadAsJavaReadsThem(t *testing.T) {
	for _, c := range []struct{ text, key, value string }{
		{"a=b", "a", "b"},
		{"a = b ", "a", "b"},
		{"a: b", "a", "b"},
		{"a b", "a", "b"},
		{"  a\t=\tb=c", "a", "b=c"},
		{"a", "a", ""},
		{"a=", "a", ""},
		{"a\\=b=c", "a=b", "c"},
		{"a=b\\\n   c", "a", "bc"},
		{"a=b\\\\", "a", "b\\"},
		{"# no\n! no\n\na=\\u0041\\tx", "a", "A\tx"},
		{"a=\\ud83d\\ude00", "a", "\U0001f600"},
		{"\ufeffa=b\r\n", "a", "b"},
		{"a=C:\\\\data", "a", "C:\\data"},
		{"a=b\\", "a", "b"},
		{"a=b\\\n", "a", "b"},
		{"a=b\\\n\n", "a", "b"},
		{"# no\ra=b\r", "a", "b"},
		{"# no\r\n\r\na=b\\\r\n\tc\r\n", "a", "bc"},
		// A comment may be in any code page.
		{"a=M\xc3\xbcnchen \n# T\xfcr", "a", "München"},
		{"\xff\xfea\x00=\x00b\x00\r\x00\n\x00", "a", "b"},
		{"\xfe\xff\x00a\x00=\x00\xfc", "a", "ü"},
		// Copied from a page: no-break spaces, and what cannot be seen at all.
		{"\u00a0a\u00a0=\u00a0b\u00a0", "a", "b"},
		{"\u200ba = b\u200b", "a", "b"},
	} {
		got, err := readProperties(strings.NewReader(c.text), "f")
		if err != nil || len(got) != 1 || got[0].key != c.key || got[0].value != c.value {
			t.Errorf("%q: %+v, %v; want %q=%q", c.text, got, err, c.key, c.value)
		}
	}
	for _, text := range []string{"a=\\u12", "=b", "a\x00=\x00b\x00"} {
		if got, err := readProperties(strings.NewReader(text), "f"); err == nil {
			t.Errorf("%q: %+v", text, got)
		}
	}
}

func TestValuesInACodePageAreRefusedWithTheirLine(t *testing.T) {
	for _, text := range []string{"# T\xfcr\na=M\xfcnchen", "a=5\\\n\x80", "#\x00\n\x00a\x00=\x00b\x00"} {
		if _, err := readProperties(strings.NewReader(text), "f"); err == nil || err.Error() != "f:2: the text is not UTF-8: save the file as UTF-8" {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestSecretsInADirectoryAreText(t *testing.T) {
	const text = "config.providers.d.class=DirectoryConfigProvider\na=${d:/secrets:a}"
	for saved, want := range map[string]string{"\ufeffü\r\n": "ü", "\xff\xfe\xfc\x00": "ü", "\xfc": ""} {
		s := Sources{Env: func(string) (string, bool) { return "", false }, Read: func(string) ([]byte, error) { return []byte(saved), nil }}
		if got, err := s.ReadProperties(strings.NewReader(text), "f"); got["a"] != want || (err == nil) != (want != "") {
			t.Errorf("%q: %q, %v", saved, got, err)
		}
	}
}

func TestFileReportsEveryMistakeWithItsLine(t *testing.T) {
	_, err := Parse(strings.NewReader("num.partition=3\nlog.segment.bytes=many\nauthorizer.class.name=a.B\nnum.partitions=2\nretention.ms=4\n"), "server.properties")
	if err == nil {
		t.Fatal("no error")
	}
	for _, want := range []string{
		"server.properties:1: Unknown setting num.partition: did you mean num.partitions?",
		"server.properties:2: Invalid value many for configuration log.segment.bytes",
		"server.properties:3: Invalid value a.B for configuration authorizer.class.name",
		"server.properties:5: Unknown setting retention.ms: it is a setting of topics",
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q is missing in:\n%v", want, err)
		}
	}
}

func TestFileLastLineOfAKeyWins(t *testing.T) {
	f, err := Parse(strings.NewReader("num.partitions=2\nnum.partitions=3\n"), "f")
	if err != nil || f.Values["num.partitions"] != "3" || len(f.Warnings) != 1 {
		t.Errorf("%+v, %v", f, err)
	}
}

// Kafka's own sample file, its settings only: somebody who tries Millrace may
// well start with it.
const kraftSample = `
process.roles=broker,controller
node.id=1
controller.quorum.bootstrap.servers=localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
inter.broker.listener.name=PLAINTEXT
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs=/tmp/kraft-combined-logs
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
#log.flush.interval.messages=10000
log.retention.hours=168
#log.retention.bytes=1073741824
log.segment.bytes=1073741824
log.retention.check.interval.ms=300000
`

func TestKafkasSampleFileStartsWithWarnings(t *testing.T) {
	f, err := Parse(strings.NewReader(kraftSample), "server.properties")
	if err != nil {
		t.Fatal(err)
	}
	b, err := New(f.Values)
	if err != nil {
		t.Fatal(err)
	}
	l, _ := b.Listeners()
	a, _ := b.AdvertisedListeners()
	if len(l) != 1 || l[0].Address() != ":9092" || len(a) != 1 || a[0].Address() != "localhost:9092" || b.DataDir() != "/tmp/kraft-combined-logs" {
		t.Errorf("%v, %v, %s", l, a, b.DataDir())
	}
	if len(f.Warnings) != 0 || !strings.Contains(f.Idle, "need no action: process.roles (line 2)") || !strings.Contains(f.Idle, "CONTROLLER://:9093 of listeners (line 5)") {
		t.Errorf("warnings: %q, idle: %s", f.Warnings, f.Idle)
	}
	// Its three network threads leave most of the work to eight others, which are not there.
	if n := b.Sizes(Machine{Cores: 32, MemoryBytes: 64 << 30, DiskBytes: 1 << 40}).NetworkThreads; n != 24 {
		t.Errorf("%d loops on 32 cores", n)
	}
}

func TestRefusedSettingsSwitchedOffAreHarmless(t *testing.T) {
	f, err := Parse(strings.NewReader("remote.log.reader.threads=0\nquota.producer.default=\nlog.cleaner.enable=true\n"), "f")
	if err != nil || len(f.Warnings) != 0 || !strings.Contains(f.Idle, "3 Kafka settings") {
		t.Errorf("%+v, %v", f, err)
	}
	if _, err := Parse(strings.NewReader("authorizer.class.name=org.example.Own\n"), "f"); err == nil {
		t.Error("a broker that its user protects would be open")
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(kraftSample))
	f.Add([]byte("a\\u0041\\\n=b\\"))
	f.Add([]byte("num.partitions=2\nlisteners=PLAINTEXT://[::1]:0,A://:1"))
	f.Add([]byte("leader.replication.throttled.replicas=*\nlog.cleanup.policy=,,compact"))
	f.Fuzz(func(t *testing.T, text []byte) {
		file, err := Parse(bytes.NewReader(text), "f")
		if err != nil {
			return
		}
		b, err := New(file.Values)
		if err != nil {
			return
		}
		// What was taken reads the same again in its canonical form.
		again, err := New(b.static)
		if err != nil || !maps.Equal(again.static, b.static) {
			t.Fatalf("%q: canonical form %v is read as %v, %v", text, b.static, again.static, err)
		}
		_ = slices.Collect(maps.Keys(b.static))
		b.DescribeBroker(nil)
		b.DescribeTopic(nil, nil)
		b.Sizes(Machine{})
	})
}
