package controller

import (
	"testing"
	"time"

	"millrace/internal/testkit/testcalls"
)

// Each flag has a message of its own, so that two flags cannot change places unnoticed.
func TestCallsOfReleases(t *testing.T) {
	for flag, h := range map[string]Heartbeat{"ready": {Ready: true}, "stopping": {Stopping: true}, "failed": {Failed: true}} {
		h.BrokerID, h.BrokerEpoch, h.Index, h.FlushAge = 300, 1<<40, 1<<41, 1500*time.Millisecond
		testcalls.Binary(t, heartbeatMethod.Number, "request-"+flag, h, func(h Heartbeat) []byte { return h.AppendTo(nil) }, DecodeHeartbeat)
	}
	for flag, a := range map[string]Answer{"controller": {Controller: true}, "fenced": {Fenced: true}, "may-stop": {MayStop: true}, "stale": {Stale: true}} {
		a.Epoch, a.Index = 1<<40, 1<<41
		testcalls.Binary(t, heartbeatMethod.Number, "response-"+flag, a, func(a Answer) []byte { return a.AppendTo(nil) }, DecodeAnswer)
	}
}
