package load

import (
	"context"

	"millrace/tools/test/chaos/history"
)

// Auditor checks a standalone broker right after a fault, before the producers' retries can replace what it has lost.
type Auditor struct {
	Target *Target
	positions
}

// Audit lists the end offsets, which must be beyond every record that any client has seen. Then it reads the records since
// the previous audit with a new client. The load may continue meanwhile.
func (a *Auditor) Audit(ctx context.Context) error {
	a.Target.Recorder.Add(history.Event{Kind: history.Audit, Client: AuditorNumber})
	ends, err := a.Target.Ends(ctx)
	if err != nil {
		return err
	}
	for w, end := range ends {
		a.Target.Recorder.Add(history.Event{Kind: history.List, Client: AuditorNumber, Where: w, Offset: end})
	}
	return a.Target.readTo(ctx, ends, &a.positions, AuditorNumber, history.Poll)
}
