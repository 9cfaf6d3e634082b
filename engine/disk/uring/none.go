//go:build !uring || nouring

package uring

// Result is one completion.
type Result struct {
	Slot uint32
	Res  int32
}

// Ring does not exist in this build: New returns none.
type Ring struct{}

// New refuses.
func New(int) (*Ring, string, error) { return nil, "", ErrLeftOut }

const noRing = "BUG: a ring in a build without io_uring"

// EventFD is never called.
func (*Ring) EventFD() int { panic(noRing) }

// Describe is never called.
func (*Ring) Describe() string { panic(noRing) }

// WriteOnWorker is never called.
func (*Ring) WriteOnWorker(int, []byte, int64, bool, uint32) { panic(noRing) }

// Write is never called.
func (*Ring) Write(int, []byte, int64, bool, uint32) { panic(noRing) }

// Read is never called.
func (*Ring) Read(int, []byte, int64, uint32) { panic(noRing) }

// Fdatasync is never called.
func (*Ring) Fdatasync(int, uint32) { panic(noRing) }

// Submit is never called.
func (*Ring) Submit() error { panic(noRing) }

// Woken is never called.
func (*Ring) Woken() { panic(noRing) }

// Reap is never called.
func (*Ring) Reap([]Result) []Result { panic(noRing) }

// Rebind is never called.
func (*Ring) Rebind() error { panic(noRing) }

// Close is never called.
func (*Ring) Close(int) error { panic(noRing) }
