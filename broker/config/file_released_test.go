package config

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// start returns the error with which a file prevents the start.
func start(text string) error {
	f, err := Parse(strings.NewReader(text), "f")
	if err == nil {
		_, err = New(f.Values)
	}
	return err
}

// released is a line of testdata/released.tsv.
type released struct {
	release, name string
	values        []string
}

func releasedSettings(t *testing.T) (all []released) {
	t.Helper()
	text, err := os.ReadFile("testdata/released.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(f) != 3 {
			continue
		}
		if f[2] == "any" {
			f[2] = `"" false none true x -1 0 0.5 9223372036854775807 ${env:X}`
		}
		all = append(all, released{f[0], f[1], strings.Split(strings.ReplaceAll(f[2], `""`, ""), " ")})
	}
	if len(all) < 390 {
		t.Fatalf("%d lines", len(all))
	}
	return all
}

// names returns the names that a line stands for. Below a prefix, release 0.1.0 also accepted names that resemble a
// supported setting.
func (r released) names() []string {
	if !strings.HasSuffix(r.name, ".") {
		return []string{r.name}
	}
	names := []string{r.name + "other"}
	if i := slices.IndexFunc(allBroker, func(s *Setting) bool { return strings.HasPrefix(s.Name, r.name) }); i >= 0 && r.release == "0.1.0" {
		names = append(names, allBroker[i].Name+"x")
	}
	return names
}

func TestWhatAReleaseAcceptedStillStarts(t *testing.T) {
	// Release 0.1.0 took this for an entry of the map. It may stand for protected listeners.
	refused := []string{"listener.security.protocol.map=${env:X}"}
	// These deleted all records of the topics that inherit them. Kafka refuses them too.
	refused = append(refused, "log.retention.hours=0", "log.retention.minutes=0", "log.retention.ms=0")
	for _, r := range releasedSettings(t) {
		for _, name := range r.names() {
			for _, v := range r.values {
				text := name + "=" + v
				if text == "log.dir=" {
					text += "\nlog.dirs=/data" // without a directory no release started
				}
				u := entryFor(name)
				protects := u != nil && u.verdict == refuse && !u.asksNothing(v) // see TestSettingsThatProtectAreNotIgnored
				if err := start(text); (err != nil) != (slices.Contains(refused, text) || protects) {
					t.Errorf("%s of release %s: %v", text, r.release, err)
				}
			}
		}
	}
}

func TestWhatAReleaseKnewCanBeUnset(t *testing.T) {
	b := mustNew(t, nil)
	for _, r := range releasedSettings(t) {
		for _, name := range r.names() {
			if _, err := b.AlterBroker(nil, nil, []Alteration{{Name: name, Op: OpDelete}}); err != nil {
				t.Errorf("%s of release %s: %v", name, r.release, err)
			}
		}
	}
}

func TestSettingsThatKafkaHasDroppedStart(t *testing.T) {
	for _, name := range strings.Fields(`broker.id.generation.enable control.plane.listener.name controlled.shutdown.max.retries
		delegation.token.master.key eligible.leader.replicas.enable group.coordinator.new.enable group.share.enable group.share.max.groups
		inter.broker.protocol.version leader.imbalance.per.broker.percentage log.message.downconversion.enable log.message.format.version
		metadata.log.segment.min.bytes offsets.commit.required.acks password.encoder.secret reserved.broker.max.id
		share.fetch.max.fetch.records unstable.metadata.versions.enable zookeeper.connect`) {
		if err := start(name + "=true"); err != nil {
			t.Error(err)
		}
	}
	if f := parse(t, "group.share.enable=true"); len(f.Warnings) > 0 {
		t.Errorf("share groups are available, yet: %q", f.Warnings)
	}
	_, err := mustNew(t, nil).AlterTopic(nil, []Alteration{{Name: "message.format.version", Value: new("3.0")}})
	if err == nil || !strings.Contains(err.Error(), "gone since Kafka 4: leave it out") {
		t.Errorf("a topic setting that Kafka 4 refuses: %v", err)
	}
}

func TestNoMistakeInProtectionIsTolerated(t *testing.T) {
	const tls, authorizer = "listeners=SSL://:9093\n", "authorizer.class.name=" + standardAuthorizer + "\n"
	for _, text := range []string{
		tls + "ssl.client.auth=",
		tls + "listener.name.ssl.ssl.client.auth=false",
		tls + "authorizer.class.name=null",
		authorizer + "allow.everyone.if.no.acl.found=",
		"authorizer.class.name=a.B",
		"authorizer.class.name=${env:AUTHORIZER}",
		"authorizer.clas.name=" + standardAuthorizer,
		"sasl.enabled.mechanism=PLAIN",
		"ssl.client.auth=yes",
		"listeners=A://:9092\nlistener.security.protocol.map=A:TLS",
		"listeners=A://:9092\nlistener.security.protocol.map=B:TLS",
	} {
		if start(text) == nil {
			t.Errorf("%q starts", text)
		}
	}
	if err := start("listeners=A://:9092\nlistener.security.protocol.map=UNUSED:TLS,A:PLAINTEXT"); err != nil {
		t.Error(err)
	}
}

func TestAToleratedValueLeavesTheDefault(t *testing.T) {
	if got := mustNew(t, parse(t, "group.share.max.size=5000").Values).ShareGroup(nil).MaxSize; got != 200 {
		t.Errorf("group.share.max.size is %d", got)
	}
	if got := mustNew(t, parse(t, "log.dirs=/data/${env:POD}").Values).DataDir(); got != "/data/${env:POD}" {
		t.Errorf("the data directory is %s", got)
	}
}
