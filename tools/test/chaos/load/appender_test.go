package load

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/testkit/eventually"
)

func TestAnAppenderEndsAlthoughItsRecordsGetNoResponse(t *testing.T) {
	s := newSandbox(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	s.cluster.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) { // kfake's order
		s.cluster.KeepControl()
		cancel()
		return nil, errors.New("the connection is closed instead"), true
	})
	var ended atomic.Bool
	go func() {
		defer ended.Store(true)
		if err := NewAppender(s.target, 0, 1).Run(ctx, ctx); err != nil {
			t.Error(err)
		}
	}()
	eventually.True(t, "the appender ends", ended.Load)
}
