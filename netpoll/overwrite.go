package netpoll

import "testing"

// overwritesFrames is set in tests and in race builds. There Frame.Release overwrites the frame at once, so that a late
// read fails every time. Otherwise it would fail only when other bytes happen to arrive in the same memory.
var overwritesFrames = raceEnabled || testing.Testing()

// releasedByte fills released memory. Lengths and counts that consist of it are negative or too large.
const releasedByte = 0xdb

// overwrite fills b with releasedByte. It writes by copy, which the race detector notes as one access to all bytes.
func overwrite(b []byte) {
	if len(b) == 0 {
		return
	}
	b[0] = releasedByte
	for n := 1; n < len(b); n *= 2 {
		copy(b[n:], b[:n])
	}
}
