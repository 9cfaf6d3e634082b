package broker

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestLogNamesFinalizeForTheNewerGroupProtocols(t *testing.T) {
	dir := t.TempDir()
	unpack(t, "testdata/format-1.tgz", dir)
	var log bytes.Buffer
	b, stop := startBroker(t, dir, func(o *Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	if err := kadm.NewClient(client(t, b)).FindGroupCoordinators(testContext(t), "one", "two").Error(); err != nil {
		t.Fatal(err)
	}
	stop()
	if text := log.String(); strings.Count(text, "group.protocol=consumer") != 1 || !strings.Contains(text, "millrace cluster finalize") {
		t.Errorf("the log is\n%s", text)
	}
}
