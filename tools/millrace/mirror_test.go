package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/broker/protocol/mirrorapi"
	"millrace/tools/millrace/cli"
)

func hasTexts(t *testing.T, out string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			t.Errorf("%q is not in:\n%s", text, out)
		}
	}
}

func TestAMirrorFromDryRunToStop(t *testing.T) {
	if testing.Short() {
		t.Skip("a switch watches the source for seconds")
	}
	source, s := newRealShell(t), newRealShell(t)
	source.run("topic", "create", "orders", "-p", "1")
	source.run("topic", "create", "sums", "-p", "1", "--config", "cleanup.policy=compact", "--config", "delete.retention.ms=1m")
	source.run("produce", "orders", "a", "b")
	source.run("consume", "orders", "--group", "billing", "--from-beginning", "-n", "1")
	etl, err := kgo.NewClient(kgo.SeedBrokers(source.seeds), kgo.TransactionalID("etl-1"), kgo.DefaultProduceTopic("sums"))
	if err != nil {
		t.Fatal(err)
	}
	defer etl.Close()
	for _, err := range []error{etl.BeginTransaction(), etl.ProduceSync(t.Context(), kgo.KeyStringRecord("k", "v")).FirstErr(), etl.EndTransaction(t.Context(), true)} {
		if err != nil {
			t.Fatal(err)
		}
	}

	hasTexts(t, s.run("mirror", "start", "old", "--from", source.seeds, "--dry-run"),
		"2 topics, 2 partitions", "are free here), 1 group", "etl-1 writes in transactions to sums", "tombstones soon in sums")
	hasTexts(t, s.run("mirror", "status"), "There is no mirror")
	hasTexts(t, s.run("mirror", "start", "old", "--from", source.seeds, "--max-rate", "1MiB/s"), "copies 2 topics")
	hasTexts(t, s.run("mirror", "status", "--check"), "at most 1.0 MiB/s", "orders copying")
	s.says("", "topic trim orders --before 1 --dry-run", "error: orders", "a mirror copies it", "!would delete")
	if got := s.run("consume", "orders", "--group", "billing", "-n", "1"); got != "b\n" {
		t.Errorf("the group goes on with %q", got)
	}

	defer func(before time.Duration) { cli.CompletionTimeout = before }(cli.CompletionTimeout)
	cli.CompletionTimeout = time.Minute // the machine may be busy
	t.Setenv("MILLRACE_BOOTSTRAP_SERVERS", s.seeds)
	hasTexts(t, completions(t, "mirror stop ")+", "+completions(t, "mirror promote old --topics s"), "old, sums")

	hasTexts(t, s.run("mirror", "promote", "old", "--topics", "orders"), "orders (1 partition). No record was lost")
	hasTexts(t, s.run("mirror", "status", "old", "--offsets"), "billing,orders,0,2 old-switch,orders,0,2")
	s.says("", "topic trim orders --before 1 --dry-run", "would delete 1 of 2 records")
	var all []mirrorapi.Status
	if err := json.Unmarshal([]byte(s.run("mirror", "status", "--json")), &all); err != nil || all[0].Topics[0].State != mirrorapi.Switched {
		t.Errorf("%+v, %v", all, err)
	}
	hasTexts(t, s.run("mirror", "stop", "old"), "still read-only: sums")
	hasTexts(t, s.run("mirror", "promote", "old", "--topics", "sums", "--accept-loss"), "Promoted by force", "NEW RECORDS FROM")
}

func TestMistakesInMirrorFlagsAreNamed(t *testing.T) {
	s := shell{t, closing(t)}
	iam := settingsFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=AWS_MSK_IAM")
	for line, want := range map[string]string{
		"start old --from=":              "--from is empty",
		"start old --since tomorrow":     "--since",
		"start old --max-rate fast":      "not a size",
		"start old --from-config " + iam: "IAM of AWS is not supported",
		"promote old --topics=":          "--topics is empty",
	} {
		if _, _, err := s.try("", strings.Fields("mirror "+line)...); !cli.IsUsage(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", line, err)
		}
	}
}
