package netpoll

import (
	"bytes"
	"slices"
	"testing"
)

// Two frames arrive together and share their memory. The release of the first must not touch the second.
func TestAReleasedFrameIsOverwrittenAtOnce(t *testing.T) {
	_, addr := serve(t, Options{}, &hooks{frame: func(c *Conn, f Frame) {
		r := c.Loop().NewResponse()
		r.Append(f.Data)
		f.Release()
		r.Append(f.Data)
		c.Reply(c.Begin(), r)
	}})
	c := dial(t, addr)
	first, second := []byte("first"), []byte("the second frame")
	c.send(slices.Concat(framed(first), framed(second)))
	for _, sent := range [][]byte{first, second} {
		want := slices.Concat(sent, bytes.Repeat([]byte{releasedByte}, len(sent)))
		if got := c.receive(); !bytes.Equal(got, want) {
			t.Errorf("before and after Release: %q, want %q", got, want)
		}
	}
}
