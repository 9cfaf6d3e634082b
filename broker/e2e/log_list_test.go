package e2e

import (
	"bytes"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"

	"millrace/broker"
	"millrace/internal/logging"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestTopicsDeletedAtOnceAreOneLineOfTheLog(t *testing.T) {
	t.Parallel()
	var lines atomic.Int32
	b, _ := testcluster.StartBroker(t, t.TempDir(), func(o *broker.Options) {
		o.Logger = slog.New(slog.NewTextHandler(writerFunc(func(line []byte) {
			if bytes.Contains(line, []byte("deleted")) {
				lines.Add(1)
			}
		}), nil))
	})
	var names []string
	for i := range 2 * logging.ListMax {
		names = append(names, fmt.Sprint("t", i))
	}
	admin := kadm.NewClient(testcluster.Client(t, b))
	created, err := admin.CreateTopics(testcluster.Context(t), 1, -1, nil, names...)
	if err != nil || created.Error() != nil {
		t.Fatal(err, created.Error())
	}
	deleted, err := admin.DeleteTopics(testcluster.Context(t), names...)
	if err != nil || deleted.Error() != nil {
		t.Fatal(err, deleted.Error())
	}
	if n := lines.Load(); n != 1 {
		t.Errorf("%d lines", n)
	}
}
