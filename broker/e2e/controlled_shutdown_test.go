package e2e

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"millrace/broker"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"
)

// said collects what brokers log while they stop.
type said struct {
	slog.Handler
	mu   *sync.Mutex
	list *[]string
}

func (s said) Handle(ctx context.Context, r slog.Record) error {
	s.mu.Lock()
	*s.list = append(*s.list, r.Level.String()+" "+r.Message)
	s.mu.Unlock()
	return s.Handler.Handle(ctx, r)
}

func (s said) WithAttrs(a []slog.Attr) slog.Handler {
	return said{s.Handler.WithAttrs(a), s.mu, s.list}
}

// Nodes that are stopped together have no node to give the controller's role to: they let each other go, and end.
func TestNodesThatStopTogetherLetEachOtherGo(t *testing.T) {
	t.Parallel()
	f := testcluster.New(t, 1, 2, 3)
	var lines []string
	log := said{mu: new(sync.Mutex), list: &lines}
	f.Start(func(o *broker.Options) {
		o.Cluster.Bootstrap = true
		log.Handler = o.Logger.Handler()
		o.Logger = slog.New(log)
	}, 1, 2, 3)
	f.Create(1, testcluster.NewTopic("t", 6, 3))
	for id := range f.Nodes {
		f.Member(id).AnnounceStop() // as if all signals came at the same moment
	}
	eventually.True(t, "the release of all", func() bool { return f.Member(1).Released() && f.Member(2).Released() && f.Member(3).Released() })
	log.mu.Lock()
	lines = nil
	log.mu.Unlock()
	f.StopAll()
	claims, released := 0, 0
	for _, l := range lines {
		switch {
		case strings.Contains(l, "node became controller"):
			claims++
		case strings.Contains(l, "leaderships handed over, left"):
			released++
		}
	}
	if claims > 2 || released != 3 {
		t.Errorf("%d times another controller, %d of 3 nodes were let go: %q", claims, released, lines)
	}
}
