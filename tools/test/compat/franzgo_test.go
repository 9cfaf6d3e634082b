package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	_ "github.com/twmb/franz-go/pkg/kgo" // whose tests run: the import keeps it in go.mod
)

// franzRecords is how many records each of franz-go's group tests moves; its own default is 500,000.
const franzRecords = "20000"

func TestFranzGoOwnBrokerTests(t *testing.T) {
	need(t, "go")
	broker := Broker(t, "--config", "testdata/large-batches.properties")
	franzTests(t, 30, nil, "KGO_SEEDS="+broker)
}

// Groups under load and logins, over listeners whose clients must log in again every two seconds (KIP-368).
func TestFranzGoOwnTestsOverTLS(t *testing.T) {
	need(t, "go")
	certs := t.TempDir()
	millrace(t, "cert", "create", "--host", "localhost", "--certs", certs)
	tls, scram := freeAddress(t), freeAddress(t)
	settings, err := os.ReadFile("testdata/large-batches.properties")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(certs, "server.properties")
	if err := os.WriteFile(file, append(settings, fmt.Sprintf("\nlisteners=SSL://%s,SASL_PLAINTEXT://%s\nssl.keystore.type=PEM\nssl.keystore.location=%s\nsasl.enabled.mechanisms=SCRAM-SHA-256\nconnections.max.reauth.ms=2000\n",
		tls, scram, filepath.Join(certs, "localhost.pem"))...), 0o600); err != nil {
		t.Fatal(err)
	}
	s := secured{newServerWith(t, "--config", file), certs}
	franzTests(t, 3, []string{"-run", "^(TestGroupETL|TestSCRAM.*)$"},
		"KGO_SEEDS="+tls, "KGO_TEST_TLS=ca:"+filepath.Join(certs, "ca.pem"), "KGO_TEST_SCRAM_SEEDS="+scram, "KGO_TEST_SCRAM=admin:"+s.user("admin"))
}

// franzTests runs some of franz-go's tests, of which at least so many must pass.
func franzTests(t *testing.T, atLeast int, choice []string, variables ...string) {
	t.Helper()
	args := append([]string{"test", "-count=1", "-timeout", "8m"}, choice...)
	cmd := exec.CommandContext(t.Context(), "go", append(args, "-v", "github.com/twmb/franz-go/pkg/kgo")...)
	cmd.Env = append(append(os.Environ(), "KGO_TEST_RF=1", "KGO_TEST_RECORDS="+franzRecords), variables...)
	cmd.WaitDelay = 5 * time.Second
	began := time.Now()
	out, err := cmd.CombinedOutput()
	passed, skipped := strings.Count(string(out), "--- PASS: Test"), strings.Count(string(out), "--- SKIP: Test")
	t.Logf("franz-go: %d passed, %d skipped in %v", passed, skipped, time.Since(began).Round(time.Second))
	for line := range strings.Lines(string(out)) {
		if strings.Contains(line, "--- SKIP: ") || strings.Contains(line, "--- FAIL: ") {
			t.Log(strings.TrimSpace(line))
		}
	}
	if err != nil {
		log := filepath.Join(os.TempDir(), "franz-go-tests.log")
		t.Errorf("%v; all of the output is in %s (%v)", err, log, os.WriteFile(log, out, 0o644))
	}
	if passed < atLeast {
		t.Errorf("only %d tests passed: did they run?", passed)
	}
}
