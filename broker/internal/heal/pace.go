package heal

import (
	"context"
	"time"

	"millrace/engine/dirs"
)

// Work that yields to producers rests for restFactor times as long as it has worked, but keeps yieldRateMin bytes a second.
const (
	restFactor   = 3
	yieldRateMin = 32 << 20
)

// pacer slows one goroutine's work on a disk down.
type pacer struct {
	h    *Healer
	dir  *dirs.Dir
	rate int64 // bytes per second; 0 means full speed unless the disk takes records

	resumed time.Time // when the last rest ended
	looked  time.Time // when commits was read
	commits uint64
	busy    bool
}

func (h *Healer) newPacer(dir *dirs.Dir, rate int64) *pacer {
	now := h.o.Now()
	return &pacer{h: h, dir: dir, rate: rate, resumed: now, looked: now, commits: commitsOf(dir)}
}

// rest waits after a piece of work.
func (p *pacer) rest(ctx context.Context, bytes int64) error {
	now := p.h.o.Now()
	if p.rate == 0 && now.Sub(p.looked) >= tick {
		commits := commitsOf(p.dir)
		p.busy, p.commits, p.looked = commits != p.commits, commits, now
	}
	err := p.h.o.Pause(ctx, restAfter(bytes, now.Sub(p.resumed), p.rate, p.busy))
	p.resumed = p.h.o.Now()
	return err
}

// restAfter returns the length of the rest after work on some bytes.
func restAfter(bytes int64, worked time.Duration, rate int64, busy bool) time.Duration {
	at := func(rate int64) time.Duration {
		return max(0, time.Duration(float64(bytes)/float64(rate)*float64(time.Second))-worked)
	}
	switch {
	case rate > 0:
		return at(rate)
	case busy:
		return min(restFactor*worked, at(yieldRateMin))
	}
	return 0
}

func commitsOf(dir *dirs.Dir) (commits uint64) {
	for _, s := range dir.Engine().Stats().Shards {
		commits += s.Commits
	}
	return commits
}
