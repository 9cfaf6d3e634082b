package adminapi_test

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"millrace/broker"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// safeBuffer is a buffer that many goroutines log to.
type safeBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *safeBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *safeBuffer) has(text string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Contains(s.b.String(), text)
}

func TestLogLevelChangesAtRunTime(t *testing.T) {
	out := new(safeBuffer)
	b, _ := testcluster.StartBroker(t, t.TempDir(), func(o *broker.Options) { o.Logger = slog.New(slog.NewTextHandler(out, nil)) })
	c := testcluster.Client(t, b)
	const loggers = kmsg.ConfigResourceTypeBrokerLogger
	level := func() string {
		t.Helper()
		r := describe(t, c, loggers, "1")
		if r.ErrorCode != 0 || len(r.Configs) != 1 || r.Configs[0].Name != testcluster.RootLogger || r.Configs[0].Source != kmsg.ConfigSourceDynamicBrokerLoggerConfig {
			t.Fatalf("%+v", r)
		}
		return *r.Configs[0].Value
	}
	part := b.Log.With("part", "of it")
	for _, step := range []struct {
		logger, to, want string
		err              error
	}{
		{testcluster.RootLogger, "DEBUG", "DEBUG", nil},
		{testcluster.RootLogger, "loud", "DEBUG", kerr.InvalidConfig},
		{"kafka", "INFO", "DEBUG", kerr.InvalidConfig},
		{testcluster.RootLogger, "ERROR", "ERROR", nil},
	} {
		if was := level(); step.to == "DEBUG" && was != "INFO" {
			t.Errorf("it begins with %s", was)
		}
		code, text := alter(t, c, loggers, "1", step.logger, opSet, kmsg.StringPtr(step.to))
		testcluster.WantCode(t, step.logger+" "+step.to+": "+text, code, step.err)
		if got := level(); got != step.want {
			t.Errorf("%s to %s: the level is %s, not %s", step.logger, step.to, got, step.want)
		}
		part.Debug("a detail after " + step.to)
	}
	if !out.has("a detail after DEBUG") || out.has("a detail after ERROR") {
		t.Error("what is logged does not follow the level")
	}
}
