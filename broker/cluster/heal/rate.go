package heal

import (
	"context"
	"time"
)

// pacer keeps one goroutine's work to a rate. Without one, the engine's gate lets producers go first.
type pacer struct {
	h       *Healer
	rate    int64     // bytes per second; 0 means no limit
	resumed time.Time // when the last rest ended
}

func (h *Healer) newPacer(rate int64) *pacer { return &pacer{h: h, rate: rate, resumed: h.o.Now()} }

// rest waits after a piece of work.
func (p *pacer) rest(ctx context.Context, bytes int64) error {
	err := p.h.o.Pause(ctx, restAfter(bytes, p.h.o.Now().Sub(p.resumed), p.rate))
	p.resumed = p.h.o.Now()
	return err
}

// restAfter returns the length of the rest after work on some bytes.
func restAfter(bytes int64, worked time.Duration, rate int64) time.Duration {
	if rate == 0 {
		return 0
	}
	return max(0, time.Duration(float64(bytes)/float64(rate)*float64(time.Second))-worked)
}
