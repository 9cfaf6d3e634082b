package netpoll

import (
	"encoding/binary"
	"fmt"
)

// sizeBytes is the length of the size in front of every frame.
const sizeBytes = 4

// Frame is one request: the bytes after the size. It belongs to the handler until Release, even after its turn and
// after its connection is closed.
type Frame struct {
	Data  []byte
	chunk *chunk
	conn  *Conn
}

// Release returns the memory; Data must not be used afterwards. It must be called once for every frame, on any thread.
// On the zero Frame it does nothing. In tests and race builds it overwrites Data.
func (f Frame) Release() {
	if overwritesFrames && f.chunk != nil {
		overwrite(f.Data)
	}
	f.unpin()
}

// Abandoned reports whether the peer has reset the frame's connection, so that an answer would be dropped. The loop's thread only.
func (f Frame) Abandoned() bool { return f.conn != nil && f.conn.gone }

// unpin gives up the handler's reference to the frame and leaves its bytes as they are.
func (f Frame) unpin() {
	if f.chunk == nil {
		return
	}
	f.conn.unhold(len(f.Data) + sizeBytes)
	f.chunk.Release()
}

// FrameSizeError is the reason for closing a connection whose peer announced a
// frame that is negative or too large: garbage, another protocol, or an attack.
type FrameSizeError struct {
	Size int32 // as announced
	Max  int   // what was allowed
}

// IsTLS reports whether the announced size is the beginning of a TLS handshake.
func (e *FrameSizeError) IsTLS() bool { return e.Size>>16 == 0x1603 }

func (e *FrameSizeError) Error() string {
	return fmt.Sprintf("netpoll: frame of %d bytes announced, %d allowed", e.Size, e.Max)
}

// frameEnd returns the end of the frame that begins b, with its size field. known is false while fewer bytes than the
// size field are there. It fails for sizes outside 0..limit.
func frameEnd(b []byte, limit int) (end int, known bool, err error) {
	if len(b) < sizeBytes {
		return 0, false, nil
	}
	size := int32(binary.BigEndian.Uint32(b))
	if size < 0 || int(size) > limit {
		return 0, true, &FrameSizeError{Size: size, Max: limit}
	}
	return sizeBytes + int(size), true, nil
}
