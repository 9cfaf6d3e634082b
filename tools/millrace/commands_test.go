package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/tools/millrace/cli"
)

// shell runs commands against a fake broker.
type shell struct {
	t     *testing.T
	seeds string
}

func newShell(t *testing.T) shell {
	t.Helper()
	c, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return shell{t, strings.Join(c.ListenAddrs(), ",")}
}

// try runs one command with its input and returns what it printed.
func (s shell) try(input string, args ...string) (stdout, stderr string, err error) {
	s.t.Helper()
	var out, errs bytes.Buffer
	root := newRootCommand()
	root.SetArgs(append(args, "--bootstrap-servers", s.seeds))
	root.SetIn(strings.NewReader(input))
	root.SetOut(&out)
	root.SetErr(&errs)
	err = root.ExecuteContext(s.t.Context())
	return out.String(), errs.String(), err
}

func (s shell) run(args ...string) string {
	s.t.Helper()
	out, errs, err := s.try("", args...)
	if err != nil {
		s.t.Fatalf("millrace %s: %v\n%s", strings.Join(args, " "), err, errs)
	}
	return out
}

// refusing is a shell with a broker that answers every record written to the topic a so.
func refusing(t *testing.T, answer kmsg.ProduceResponseTopicPartition) shell {
	t.Helper()
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "a"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	c.ControlKey(int16(kmsg.Produce), func(r kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := r.ResponseKind().(*kmsg.ProduceResponse)
		for _, q := range r.(*kmsg.ProduceRequest).Topics {
			rt := kmsg.NewProduceResponseTopic()
			rt.Topic, rt.TopicID, rt.Partitions = q.Topic, q.TopicID, append(rt.Partitions, answer)
			resp.Topics = append(resp.Topics, rt)
		}
		return resp, nil, true
	})
	return shell{t, strings.Join(c.ListenAddrs(), ",")}
}

// A refusal that lasts is the error, and not the end of the time that was waited for it.
func TestProduceSaysWhyRecordsAreRefused(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for real timers for seconds")
	}
	t.Parallel()
	answer := kmsg.NewProduceResponseTopicPartition()
	answer.ErrorCode, answer.ErrorMessage = kerr.KafkaStorageError.Code, kmsg.StringPtr("the disk is full")
	_, _, err := refusing(t, answer).try("", "produce", "a", "x", "--timeout", "5m")
	if !errors.Is(err, kerr.KafkaStorageError) || !strings.Contains(err.Error(), "the disk is full") {
		t.Errorf("the error is %v", err)
	}
}

func TestTopicCommandsCreateListDescribeGrowTrimDelete(t *testing.T) {
	s := newShell(t)
	s.run("topic", "create", "a", "b", "--partitions", "2", "--replication-factor", "1", "--config", "retention.ms=1000")
	if _, _, err := s.try("", "topic", "create", "a", "-r", "1"); err == nil || !strings.Contains(err.Error(), "a: TOPIC_ALREADY_EXISTS") {
		t.Errorf("creating a twice: %v", err)
	}
	s.run("topic", "create", "a", "-r", "1", "--if-not-exists")
	s.run("topic", "add-partitions", "a", "--partitions", "3")
	s.run("produce", "a", "one", "two", "--partition", "1")
	var list, partitions []map[string]any
	decode(t, s.run("topic", "list", "--json"), &list)
	decode(t, s.run("topic", "describe", "a", "--json"), &partitions)
	if len(list) != 2 || list[0]["partitions"] != 3.0 || len(partitions) != 3 || partitions[1]["end"] != 2.0 {
		t.Errorf("list %v, partitions %v", list, partitions)
	}
	if offline, ok := partitions[0]["offline"].([]any); !ok || len(offline) != 0 {
		t.Errorf("no offline replicas are %v", partitions[0]["offline"])
	}
	if out := s.run("topic", "describe", "a"); !strings.Contains(out, "LEADER") {
		t.Errorf("no table: %s", out)
	}
	s.run("topic", "trim", "a:1", "--before", "1")
	decode(t, s.run("topic", "describe", "a", "--json"), &partitions)
	if partitions[1]["start"] != 1.0 {
		t.Errorf("after trim: %v", partitions[1])
	}
	s.run("topic", "delete", "a", "b")
	if _, _, err := s.try("", "topic", "describe", "a"); err == nil {
		t.Error("a deleted topic can be described")
	}
}

func TestConfigCommandsShowSetAndUnset(t *testing.T) {
	s := newShell(t)
	s.run("topic", "create", "a", "-r", "1")
	s.run("config", "set", "topic:a", "retention.ms=1234")
	if out := s.run("config", "describe", "topic:a"); !strings.Contains(out, "retention.ms") || !strings.Contains(out, "1234") {
		t.Errorf("describe: %s", out)
	}
	s.run("config", "unset", "topic:a", "retention.ms")
	if out := s.run("config", "describe", "topic:a"); strings.Contains(out, "1234") {
		t.Errorf("after unset: %s", out)
	}
	if _, _, err := s.try("", "config", "set", "a", "x=1"); !cli.IsUsage(err) {
		t.Errorf("a resource without its kind: %v", err)
	}
	for _, args := range []string{"describe broker:7", "set broker:7 log.retention.ms=1"} {
		if _, _, err := s.try("", strings.Fields("config "+args)...); err == nil || err.Error() != "broker:7: unknown broker" {
			t.Errorf("config %s: %v", args, err)
		}
	}
}

func TestConfigCommandsKnowGroupsAndSubscriptions(t *testing.T) {
	s := newRealShell(t)
	s.run("topic", "create", "jobs", "-r", "1", "-p", "1")
	s.run("produce", "jobs", "written before the group")
	s.run("config", "set", "group:a:queue", "share.auto.offset.reset=earliest")
	if got := s.run("consume", "jobs", "--share", "a:queue", "-n", "1"); got != "written before the group\n" {
		t.Errorf("the share group read %q", got)
	}
	if _, _, err := s.try("", "config", "set", "group:a:queue", "share.auto.offset.reset=soon"); err == nil || !strings.Contains(err.Error(), "soon") {
		t.Errorf("a wrong value: %v", err)
	}
	for resource, setting := range map[string]string{"group:readers": "consumer.session.timeout.ms", "client-metrics:billing": "interval.ms"} {
		has := func() bool { return strings.Contains(s.run("config", "describe", resource), "54321") }
		if s.run("config", "set", resource, setting+"=54321", "--dry-run"); has() {
			t.Errorf("%s: a dry run has set %s", resource, setting)
		}
		if s.run("config", "set", resource, setting+"=54321"); !has() {
			t.Errorf("%s lacks %s", resource, setting)
		}
		if s.run("config", "unset", resource, setting); has() {
			t.Errorf("%s still has %s", resource, setting)
		}
	}
}

// A shell hands over '\t' as two characters; taken literally, all records would silently be without a key.
func TestKeySeparatorMayBeATab(t *testing.T) {
	s := newShell(t)
	s.run("topic", "create", "a", "-r", "1", "-p", "1")
	s.run("produce", "a", "k\tv", "--key-separator", `\t`)
	if got := s.run("consume", "a", "--from-beginning", "--exit-at-end", "-f", "%k=%v"); got != "k=v" {
		t.Errorf("got %q", got)
	}
}

func TestProduceAndConsumeRoundTrip(t *testing.T) {
	s := newShell(t)
	s.run("topic", "create", "a", "-r", "1", "-p", "1")
	if _, _, err := s.try("k1:v1\nk2:v2\n:plain\n", "produce", "a", "--key-separator", ":", "-H", "h=1", "-H", "h=2"); err != nil {
		t.Fatal(err)
	}
	if got, want := s.run("consume", "a", "--from-beginning", "--exit-at-end", "-f", `%p %o %k=%v %h\n`), "0 0 k1=v1 h=1,h=2\n0 1 k2=v2 h=1,h=2\n0 2 =plain h=1,h=2\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	s.run("topic", "create", "dead", "-r", "1", "-p", "1")
	s.run("produce", "dead", "k:", "--key-separator", ":", "--tombstones")
	if got := s.run("consume", "dead", "--from-beginning", "-n", "1", "-f", "json"); !strings.Contains(got, `"value":null`) {
		t.Errorf("a tombstone is %q", got)
	}
	if got := s.run("consume", "a", "--from", "-1", "-n", "1"); got != "plain\n" {
		t.Errorf("the last record is %q", got)
	}
	if got := s.run("consume", "a", "--from", "1", "-n", "1", "-f", "json"); !strings.Contains(got, `"headers":[{"key":"h","value":"1"},{"key":"h","value":"2"}],"key":"k2"`) {
		t.Errorf("json is %q", got)
	}
	if out, _, err := s.try("", "produce", "a", "x", "-v", "--compression", "zstd"); err != nil || out != "a\t0\t3\n" {
		t.Errorf("verbose produce printed %q, %v", out, err)
	}
}

func TestGroupCommandsShowLagAndMoveOffsets(t *testing.T) {
	s := newShell(t)
	s.run("topic", "create", "a", "-r", "1", "-p", "1")
	s.run("produce", "a", "1", "2", "3", "4")
	if got := s.run("consume", "a", "--group", "g", "--from", "start", "-n", "3"); got != "1\n2\n3\n" {
		t.Fatalf("consumed %q", got)
	}
	lag := func() (committed, lag any) {
		var rows []map[string]any
		decode(t, s.run("group", "describe", "g", "--json"), &rows)
		return rows[0]["committed"], rows[0]["lag"]
	}
	if committed, left := lag(); committed != 3.0 || left != 1.0 {
		t.Errorf("committed %v, lag %v", committed, left)
	}
	s.run("group", "reset-offsets", "g", "--to", "start")
	if committed, _ := lag(); committed != 3.0 {
		t.Errorf("a reset without --execute moved the group to %v", committed)
	}
	s.run("group", "reset-offsets", "g", "--to", "-2", "--execute")
	if committed, left := lag(); committed != 1.0 || left != 3.0 {
		t.Errorf("after the reset: committed %v, lag %v", committed, left)
	}
	if got := s.run("consume", "a", "--group", "g", "--exit-at-end"); got != "2\n3\n4\n" {
		t.Errorf("the group read %q", got)
	}
	if out := s.run("group", "list"); !strings.Contains(out, "g") {
		t.Errorf("list: %s", out)
	}
	s.run("group", "delete", "g")
	var rows []any
	decode(t, s.run("group", "list", "--json"), &rows)
	if len(rows) != 0 {
		t.Errorf("groups after delete: %v", rows)
	}
}

func TestGroupsAreDescribedInTheOrderAsked(t *testing.T) {
	var groups, got []string
	for i := range 20 {
		groups = append(groups, fmt.Sprintf("g%02d", i))
	}
	_, _, err := newShell(t).try("", append([]string{"group", "describe"}, groups...)...)
	if err == nil {
		t.Fatal("groups that do not exist were described")
	}
	for line := range strings.Lines(err.Error()) {
		group, _, _ := strings.Cut(line, ":")
		got = append(got, group)
	}
	if !slices.Equal(got, groups) {
		t.Errorf("asked for %v, got %v", groups, got)
	}
}

func TestBenchCommandWritesJSON(t *testing.T) {
	s := newShell(t)
	file := filepath.Join(t.TempDir(), "out.json")
	text := s.run("bench", "--duration", "0.3", "--warmup", "0", "--concurrency", "4", "--replication-factor", "1", "--verify", "--json", file)
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var report struct {
		Records int64
		Loop    string
		Verify  struct{ OK bool }
	}
	decode(t, string(raw), &report)
	if report.Records == 0 || report.Loop != "closed" || !report.Verify.OK || !strings.Contains(text, "records/s") {
		t.Errorf("report %+v\n%s", report, text)
	}
	if _, _, err := s.try("", "bench", "--acks", "2"); !cli.IsUsage(err) {
		t.Errorf("--acks 2: %v", err)
	}
}

func TestTyposAreAnsweredWithTheNearestName(t *testing.T) {
	for _, c := range []struct{ args, wanted string }{
		{"--kafka-prt 1", "did you mean --kafka-port?"},
		{"standalone --data-dri x", "did you mean --data-dir?"},
		{"topic create a --partition 3", "did you mean --partitions?"},
		{"topik list", `did you mean "topic"?`},
		{"topic lsit", "it has add-partitions"},
		{"--data-dir x log repair", "go after the command"}, // it would repair ./data
		{"topic trim a", `required flag(s) "before" not set`},
		{"topic what", `topic has no "what"`},
		{"topic create a -p x", `invalid argument "x" for "-p, --partitions" flag: must be an integer`},
		{"--kafka-port 99999999999999999999", `"--kafka-port" flag: must be an integer`},
		{"produce a x --compression lz5", "use none, gzip, snappy, lz4 or zstd"},
	} {
		root := newRootCommand()
		root.SetArgs(strings.Fields(c.args))
		if err := root.ExecuteContext(t.Context()); !cli.IsUsage(err) || !strings.Contains(err.Error(), c.wanted) {
			t.Errorf("millrace %s: %v", c.args, err)
		}
	}
}

// The protocol takes a negative offset for the end: a slip would delete everything.
func TestTrimTakesNoNegativeOffset(t *testing.T) {
	s := newShell(t)
	s.run("topic", "create", "a", "-r", "1", "-p", "1")
	s.run("produce", "a", "1")
	if _, _, err := s.try("", "topic", "trim", "a", "--before", "-1"); !cli.IsUsage(err) {
		t.Errorf("--before -1: %v", err)
	}
	if got := s.run("consume", "a", "--from-beginning", "--exit-at-end"); got != "1\n" {
		t.Errorf("the topic has %q", got)
	}
	if _, _, err := s.try("", "topic", "trim", "a:7", "--before", "end"); err == nil || err.Error() != "a has no partition 7" {
		t.Errorf("partition 7: %v", err)
	}
}

// The client tells of a record without a topic when it likes: a flush does not wait for that.
func TestProduceWaitsForEveryAnswer(t *testing.T) {
	s := newShell(t)
	for range 20 {
		if _, _, err := s.try("", "produce", "", "x"); err == nil || !strings.Contains(err.Error(), "1 record(s) failed") {
			t.Fatalf("without a topic: %v", err)
		}
	}
}

// What is not done must not look as if it were: these were ignored, and the last one waited for ever.
func TestConsumeRefusesWhatContradicts(t *testing.T) {
	s := newShell(t)
	for _, args := range []string{"--from-beginning --from 5", "--max -1", "--partition -7", "--group g --partition 0", "--group g --from 3 --exit-at-end"} {
		if _, _, err := s.try("", append([]string{"consume", "a"}, strings.Fields(args)...)...); !cli.IsUsage(err) {
			t.Errorf("%s: %v", args, err)
		}
	}
}

func TestUnknownTopicIsNamedOnce(t *testing.T) {
	s := newShell(t)
	s.run("topic", "create", "a", "-r", "1", "-p", "1")
	s.run("produce", "a", "1")
	s.run("consume", "a", "--group", "g", "--from", "start", "-n", "1")
	for _, args := range []string{"consume nope --exit-at-end", "group reset-offsets g --topic nope --to start"} {
		_, _, err := s.try("", strings.Fields(args)...)
		if err == nil || !strings.HasPrefix(err.Error(), "nope: UNKNOWN_TOPIC_OR_PARTITION") || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v", args, err)
		}
	}
}

func TestNoBrokerIsSaidAtOnce(t *testing.T) {
	s := shell{t, "127.0.0.1:1"}
	began := time.Now()
	_, _, err := s.try("", "topic", "list", "--timeout", "2", "--bootstrap-server", s.seeds) // as Kafka's tools write it
	if err == nil || !strings.Contains(err.Error(), "127.0.0.1:1") || time.Since(began) > 10*time.Second {
		t.Errorf("after %v: %v", time.Since(began), err)
	}
}

// A missing quorum is what the command says, also when little time is given: it said that no answer had come.
func TestNoQuorumIsSaidBeforeTheTimeIsOver(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for real timers for seconds")
	}
	c, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.ControlKey(int16(kmsg.CreateTopics), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		c.SleepControl(func() { time.Sleep(1500 * time.Millisecond) }) // as a broker waits for a leader
		resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
		topic := kmsg.NewCreateTopicsResponseTopic()
		topic.Topic, topic.ErrorCode, topic.ErrorMessage = "orders", kerr.NotController.Code, kmsg.StringPtr("no quorum")
		resp.Topics = append(resp.Topics, topic)
		return resp, nil, true
	})
	s := shell{t, strings.Join(c.ListenAddrs(), ",")}
	if _, _, err := s.try("", "topic", "create", "orders", "--timeout", "5"); !errors.Is(err, kerr.NotController) || !strings.Contains(err.Error(), "no quorum") {
		t.Error(err)
	}
}

func decode(t *testing.T, text string, into any) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), into); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
}
