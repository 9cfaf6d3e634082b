package config

import (
	"slices"
	"strings"
	"testing"
)

func TestValuesOfAFileAreReadAsKafkaReadsThem(t *testing.T) {
	const assignors = "org.apache.kafka.coordinator.group.assignor."
	for line, want := range map[string]string{
		"group.consumer.migration.policy=DISABLED":                          "disabled",
		"group.consumer.assignors=" + assignors + "RangeAssignor, uniform":  "range,uniform",
		"group.consumer.assignors=uniform," + assignors + "UniformAssignor": "uniform",
		"log.cleanup.policy=compact,delete, compact":                        "compact,delete",
		"listeners=PLAINTEXT://:9092,PLAINTEXT://:9092":                     "PLAINTEXT://:9092",
		"listener.name.a.ssl.enabled.protocols=TLSv1.3,TLSv1.3":             "TLSv1.3",
		"log.cleaner.min.cleanable.ratio=0.25d":                             "0.25",
		"log.cleaner.min.cleanable.ratio=0.25F":                             "0.25",
		"log.cleaner.io.max.bytes.per.second=Infinity":                      "1.7976931348623157E+308",
	} {
		name, _, _ := strings.Cut(line, "=")
		f := parse(t, line)
		if f.Values[name] != want || len(f.Warnings) > 0 {
			t.Errorf("%s: value %q, want %q; warnings %q", line, f.Values[name], want, f.Warnings)
		}
		if _, err := New(f.Values); err != nil {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestAnIgnoredValueLeavesTheDefault(t *testing.T) {
	b := mustNew(t, parse(t, "max.connections=5\nmax.connections=0").Values)
	if total := b.ConnectionLimits().Total; total != 20000 {
		t.Errorf("max.connections is %d", total)
	}
	if err := b.ValidateBroker(map[string]string{"max.connections": "0"}); err == nil {
		t.Error("max.connections=0 is accepted while the broker runs")
	}
}

func TestAllDataDirectoriesAreUsed(t *testing.T) {
	for _, c := range []struct {
		text     string
		withData []string
		want     []string
		warning  string
	}{
		{"log.dirs=/a, /b", nil, []string{"/a", "/b"}, ""},
		{"log.dir=/a,/b", []string{"/b"}, []string{"/a", "/b"}, ""},
		{"log.dirs=/a,/a", []string{"/a"}, []string{"/a"}, ""},
		{"log.dir=/a,b", []string{"/a,b"}, []string{"/a,b"}, ""}, // as release 0.1.0 has named it
		{"log.dir=/a,", []string{"/a,"}, []string{"/a,"}, ""},
		{"log.dir=/a,/a,", []string{"/a"}, []string{"/a"}, ""},
		{"log.dirs=/c\nlog.dir=/a,/b", []string{"/b"}, []string{"/c"}, ""},
		{"log.dirs=/a,/b\nlog.dirs=/c", []string{"/b"}, []string{"/c"}, "this line wins"},
	} {
		f := parse(t, c.text)
		f.ListDataDirs(func(dir string) bool { return slices.Contains(c.withData, dir) })
		if dirs := mustNew(t, f.Values).DataDirs(); !slices.Equal(dirs, c.want) {
			t.Errorf("%q: directories %q, want %q", c.text, dirs, c.want)
		}
		if got := strings.Join(f.Warnings, "\n"); len(f.Warnings) != min(len(c.warning), 1) || !strings.Contains(got, c.warning) {
			t.Errorf("%q: warnings %q, want %q", c.text, got, c.warning)
		}
	}
}

func TestOnlyOwnDirectoriesAreCordoned(t *testing.T) {
	b := mustNew(t, map[string]string{"log.dirs": "/a,/b"})
	for text, ok := range map[string]bool{"": true, "*": true, "/a/,/b": true, "/c": false, "*,/a": false} {
		if err := b.CheckCordoned(map[string]string{cordonedDirs: text}, nil, "1", true); (err == nil) != ok {
			t.Errorf("%q: %v", text, err)
		}
	}
	for text, ok := range map[string]bool{"": true, "/x": true, "/y,/x": true, "/a": false, "*": false} {
		if err := b.CheckCordoned(map[string]string{cordonedDirs: text}, map[string]string{cordonedDirs: "/x,/y"}, "2", false); (err == nil) != ok {
			t.Errorf("%q for another broker: %v", text, err)
		}
	}
	if b.CheckCordoned(map[string]string{cordonedDirs: "*"}, nil, "", false) == nil {
		t.Error("the directories of all brokers can be cordoned at once")
	}
}

func TestAnAnonymousSuperUserLeavesAListenerOpen(t *testing.T) {
	for users, open := range map[string]bool{"User:admin": false, "User:admin;User:ANONYMOUS": true} {
		b := mustNew(t, map[string]string{"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": users})
		if got := b.Open(Listener{Name: "CONTROLLER", Protocol: Plaintext}); got != open {
			t.Errorf("super.users=%s: open is %v", users, got)
		}
	}
}
