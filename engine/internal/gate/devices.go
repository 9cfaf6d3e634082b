package gate

import (
	"sync"
	"sync/atomic"
)

// devices has the gates by the names of their devices. Like the devices, they belong to the process and not to one engine.
var devices sync.Map

// off keeps all gates open.
var off atomic.Bool

// Enable turns all gates on or off. They open within seconds, and their models go on learning.
func Enable(on bool) { off.Store(!on) }

// Of returns the gate of the device with a name.
func Of(device string) *Gate {
	g, ok := devices.Load(device)
	if !ok {
		g, _ = devices.LoadOrStore(device, New())
	}
	return g.(*Gate)
}

// Sum returns the sum of the states of all gates.
func Sum() (sum Stats) {
	for _, g := range devices.Range {
		s := g.(*Gate).Stats()
		sum = Stats{sum.WindowBytes + s.WindowBytes, sum.Reads + s.Reads, sum.Background + s.Background, sum.Starves || s.Starves}
	}
	return sum
}
