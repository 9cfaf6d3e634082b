package broker

import (
	"log/slog"
	"time"

	"millrace/broker/config"
	"millrace/broker/replica/admission"
	"millrace/engine/disk"
)

// sharingWatch applies the settings of the admission and the gate, and logs if either starves clients. Only Broker.tick uses it.
type sharingWatch struct {
	conf      *config.Broker
	log       *slog.Logger
	admission *admission.Admission

	gateOff            bool
	producers, readers starvation
}

func newSharingWatch(conf *config.Broker, log *slog.Logger, a *admission.Admission) *sharingWatch {
	return &sharingWatch{conf: conf, log: log, admission: a}
}

func (w *sharingWatch) tick(now time.Duration) {
	w.admission.Tick()
	if off := !config.DiskGateEnabled(w.conf); off != w.gateOff {
		w.gateOff = off
		disk.EnableGates(!off)
	}
	if a := w.admission.Stats(); w.producers.note(now, a.Starves) {
		w.log.Warn("bulk producers are held back although the disk is mostly idle; millrace.produce.queue.ms=0 turns that off", "budget_bytes", a.BudgetBytes)
	}
	if g := disk.GateStats(); w.readers.note(now, g.Starves) {
		w.log.Warn("reads are held back although the disk is mostly idle; millrace.disk.gate.enable=false turns that off", "window_bytes", g.WindowBytes)
	}
}

const (
	// starvedFor is by how much the time in which clients starve must exceed the rest before it is logged.
	starvedFor = 10 * time.Second
	// starvedQuiet is the least time between two such lines.
	starvedQuiet = 10 * time.Minute
)

// starvation finds long times in which clients mostly wait for an idle disk.
type starvation struct{ at, excess, quietUntil time.Duration }

// note takes the present state, and reports whether it is worth a line.
func (s *starvation) note(now time.Duration, starves bool) bool {
	passed := min(now-s.at, time.Second) // a pause of the process is no evidence
	if s.at = now; !starves {
		passed = -passed
	}
	if s.excess = min(max(s.excess+passed, 0), starvedFor); s.excess < starvedFor || now < s.quietUntil {
		return false
	}
	s.quietUntil = now + starvedQuiet
	return true
}
