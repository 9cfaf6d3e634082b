package main

import (
	"context"
	"time"
)

// crashTest turns the run into a crash test of a standalone broker, which is ended often and restarted at once. Three of four
// rounds end with SIGKILL or, with power set, with a power cut, and the fourth with SIGTERM.
func (o *options) crashTest(power bool) {
	end := "kill"
	if power {
		end, o.disks = "power", true
	}
	o.nodes, o.crash = 1, true
	if o.faults == nil {
		o.faults = []string{end, end, end, "restart"}
	}
}

// audit checks a standalone broker after a fault. It reads the records back, and waits until the clients that change
// committed offsets and topics have read those back, too.
func (t *test) audit(ctx context.Context) {
	before := t.recorder.Counts()
	if err := t.auditor.Audit(ctx); err != nil && ctx.Err() == nil {
		t.recorder.Brokef("audit after a fault: %v", err)
	}
	for began := time.Now(); ctx.Err() == nil && !t.broken(); t.sleep(ctx, 10*time.Millisecond) {
		if now := t.recorder.Counts(); now.Fetched > before.Fetched && now.TopicLists > before.TopicLists {
			return
		}
		if time.Since(began) > progressTimeout {
			t.recorder.Brokef("committed offsets or topics cannot be read %v after a fault", progressTimeout)
		}
	}
}
