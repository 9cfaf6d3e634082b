package batch

import (
	"bytes"
	"encoding/binary"
	"io"
)

// The lz4 block format has two rules for the end of a block. Go's decoder ignores them, and those of Java and C rely on them.
const (
	lz4LastLiterals = 5  // a compressed block ends with as many literals
	lz4LastMatch    = 12 // its last match begins as many bytes before the end
)

const (
	lz4MatchMin = 4  // a token counts the length of a match from here
	lz4Longer   = 15 // in either half of a token: bytes follow that add to the length
	// lz4EndBytes is how much of a block and of its content lz4SurelyEndsWell reads.
	lz4EndBytes = 32
)

// lz4EndsWell reports whether a compressed block keeps both rules. content should end where the block's content does; otherwise the
// call is only slower.
func lz4EndsWell(block, content []byte) bool {
	return lz4SurelyEndsWell(block, content) || lz4WalkEndsWell(block)
}

// lz4SurelyEndsWell decides for nearly all blocks from their last bytes, and so spares a walk over all tokens. Literals are in both block
// and content. It returns false if the bytes can be read as too few literals, or as a match that is too short.
func lz4SurelyEndsWell(block, content []byte) bool {
	if len(block) < lz4EndBytes || len(content) < lz4EndBytes {
		return false
	}
	same := commonSuffix(block, content, lz4LastMatch-lz4MatchMin-1) // before more literals any match begins early enough
	for last := range same + 1 {
		if int(block[len(block)-last-1]>>4) == last && lz4MayBeLateMatch(block[:len(block)-last-1], content[:len(content)-last], last) {
			return false
		}
	}
	return same >= lz4LastLiterals
}

// lz4MayBeLateMatch reports whether a block and its content may end with a match that needs more literals behind it than last.
func lz4MayBeLateMatch(block, content []byte, last int) bool {
	block, distance := block[:len(block)-2], int(binary.LittleEndian.Uint16(block[len(block)-2:]))
	if last < lz4LastLiterals {
		source := content[:max(len(content)-distance, 0)]
		return distance > 0 && len(source) > 0 && bytes.HasSuffix(content, source[max(len(source)-lz4MatchMin, 0):])
	}
	for match := lz4MatchMin; match+last < lz4LastMatch; match++ {
		for literals := range commonSuffix(block, content[:len(content)-match], lz4Longer) + 1 {
			if literals == lz4Longer || int(block[len(block)-literals-1]) == literals<<4|(match-lz4MatchMin) {
				return true
			}
		}
	}
	return false
}

// commonSuffix counts the equal bytes at the ends of a and b, up to most. Both must have that many.
func commonSuffix(a, b []byte, most int) (n int) {
	for n < most && a[len(a)-n-1] == b[len(b)-n-1] {
		n++
	}
	return n
}

// lz4WalkEndsWell is lz4EndsWell by reading all tokens. The block need not be valid.
func lz4WalkEndsWell(block []byte) bool {
	at, match := 0, 0
	length := func(n int) int {
		for more := n == lz4Longer; more && at < len(block); at++ {
			n, more = n+int(block[at]), block[at] == 0xff
		}
		return n
	}
	for at < len(block) {
		token := block[at]
		at++
		literals := length(int(token >> 4))
		if at += literals; at == len(block) {
			return match == 0 || literals >= lz4LastLiterals && match+literals >= lz4LastMatch
		}
		at += 2
		match = lz4MatchMin + length(int(token&lz4Longer))
	}
	return false
}

// lz4CheckedFrame reads a frame that oneLZ4Frame has accepted with the library's reader, and applies lz4EndsWell to its blocks.
type lz4CheckedFrame struct {
	src        *lz4Source
	rest       []byte // the blocks that are not checked yet
	checksum   int    // bytes behind each block
	blockBytes int    // of a full block's content
	read       int
}

func newLZ4CheckedFrame(src *lz4Source, frame []byte) lz4CheckedFrame {
	sizeCode := frame[len(lz4Magic)+1] >> 4 & 7
	return lz4CheckedFrame{
		src: src, rest: frame[lz4HeaderSize+lz4Optional(frame, lz4ContentSize, 8):],
		checksum: lz4Optional(frame, lz4BlockChecksum, 4), blockBytes: 1 << (8 + 2*sizeCode),
	}
}

// next checks one block, whose content probably ends as content does. more is false at the end of the frame.
func (f *lz4CheckedFrame) next(content []byte) (good, more bool) {
	size := binary.LittleEndian.Uint32(f.rest)
	if size == 0 {
		return true, false
	}
	block := f.rest[4:][:size&^lz4Stored]
	f.rest = f.rest[4+len(block)+f.checksum:]
	return size&lz4Stored != 0 || lz4EndsWell(block, content), true
}

// Read implements io.Reader. With a p of streamPiece bytes, each full block ends where a call does.
func (f *lz4CheckedFrame) Read(p []byte) (int, error) {
	n, err := f.src.lz.Read(p)
	f.read += n
	for more := err == nil && f.read%f.blockBytes == 0 || err == io.EOF; more; more = more && err == io.EOF {
		var good bool
		if good, more = f.next(p[:n]); !good {
			return 0, ErrNotPortable
		}
	}
	return n, err
}
