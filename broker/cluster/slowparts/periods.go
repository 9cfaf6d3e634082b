package slowparts

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"millrace/broker/cluster/pace"
)

// calmAfter is the time without its finding after which a period ends.
const calmAfter = 10 * time.Second

// Periods has the slow periods that a broker has noticed and that have not ended: those of its own disk, and those of any link.
type Periods struct {
	self int32
	log  *slog.Logger

	mu   sync.Mutex
	open []period
}

type period struct {
	pace.Finding           // the newest one
	began, seen  time.Time // of the first and of the newest
	worstMillis  float64
}

// NewPeriods returns the Periods of a broker.
func NewPeriods(self int32, log *slog.Logger) *Periods { return &Periods{self: self, log: log} }

// Open returns the newest finding of each period.
func (p *Periods) Open() (found []pace.Finding) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, o := range p.open {
		found = append(found, o.Finding)
	}
	return found
}

// Note takes the findings of one diagnosis. It must be called about once a second while a period is open.
func (p *Periods) Note(now time.Time, found []pace.Finding) {
	began, ended := p.update(now, found)
	for _, o := range began {
		advice := "check the network and the CPU load there"
		if o.Part == pace.Disk {
			advice = "check the device, the kernel's log, and what else writes to it"
		}
		p.log.Warn(o.String()+" is slow, and producers wait for it; "+advice, "node", o.Node, "part", o.Part, "takes", duration(o.Millis))
	}
	for _, o := range ended {
		p.log.Warn("slow period is over: it was "+o.String(), "node", o.Node, "part", o.Part, "began", o.began.Format(time.RFC3339),
			"lasted", o.seen.Sub(o.began).Round(time.Second), "took_up_to", duration(o.worstMillis))
	}
}

func (p *Periods) update(now time.Time, found []pace.Finding) (began, ended []period) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range found {
		switch i := slices.IndexFunc(p.open, func(o period) bool { return o.Node == f.Node && o.Part == f.Part }); {
		case f.Part == pace.Disk && f.Node != p.self: // that node has noticed it
		case i < 0:
			began = append(began, period{f, now.Add(-windowSeconds * time.Second), now, f.Millis})
		default:
			p.open[i] = period{f, p.open[i].began, now, max(p.open[i].worstMillis, f.Millis)}
		}
	}
	p.open = slices.DeleteFunc(append(p.open, began...), func(o period) bool {
		over := now.Sub(o.seen).Abs() >= calmAfter
		if over {
			ended = append(ended, o)
		}
		return over
	})
	return began, ended
}

func duration(millis float64) time.Duration {
	return time.Duration(millis * float64(time.Millisecond)).Round(time.Millisecond)
}
