package compat

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
)

// The test installs the Java client, and runs tools/test/chaos with the programs that make idempotence has built. TEST_IDEMPOTENCE has
// further flags of chaos.
func TestIdempotentProducersStoreEachRecordOnce(t *testing.T) {
	flags := strings.Fields(os.Getenv("TEST_IDEMPOTENCE"))
	if len(flags) == 0 {
		t.Skip("make idempotence runs this test")
	}
	defer func() {
		if t.Skipped() {
			t.Error("the run needs all four clients")
		}
	}()
	load := javaProgram(t, "Load", "org.apache.kafka:kafka-clients:"+kafkaVersion, "com.fasterxml.jackson.core:jackson-databind:2.19.0")
	chaos := exec.CommandContext(t.Context(), "bin/chaos", "-idempotence", "-bin", binary(t),
		"-producer", "bin/rdkafkaload -idempotent", "-producer", "bin/saramaload", "-producer", "java "+strings.Join(load, " "))
	chaos.Args = append(chaos.Args, flags...)
	chaos.Dir, chaos.Stdout, chaos.Stderr = "../../..", os.Stdout, os.Stdout
	must.OK(t, chaos.Run())
}
