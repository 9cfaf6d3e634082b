package coordinatorapi_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"millrace/broker"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestLogNamesFinalizeForTheNewerGroupProtocols(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	testcluster.Unpack(t, "../../testdata/format-1.tgz", dir)
	var log bytes.Buffer
	b, stop := testcluster.StartBroker(t, dir, func(o *broker.Options) { o.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	if err := kadm.NewClient(testcluster.Client(t, b)).FindGroupCoordinators(testcluster.Context(t), "one", "two").Error(); err != nil {
		t.Fatal(err)
	}
	stop()
	if text := log.String(); strings.Count(text, "group.protocol=consumer") != 1 || !strings.Contains(text, "millrace cluster finalize") {
		t.Errorf("the log is\n%s", text)
	}
}
