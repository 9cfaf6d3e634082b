package object

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/klauspost/crc32"

	"millrace/engine/batch"
	"millrace/engine/index"
	"millrace/internal/varint"
)

const (
	version = 1
	magic   = "MRTIER\r\n"

	footerBytes = sectionCount*8 + 8 + 8
	// sectionMax limits what a damaged or foreign footer can make a reader allocate.
	sectionMax = 256 << 20
)

// The sections, in the order in which they follow the batches.
const (
	seedSection = iota
	abortedSection
	chunkSection
	manifestSection
	sectionCount
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// Chunk describes consecutive whole batches, which are downloaded and verified together.
type Chunk struct {
	Pos          int64 // in the object
	Size         int
	End          int64 // the offset after its last batch
	MaxTimestamp int64
	CRC          uint32
}

// Matches reports whether b has the chunk's size and checksum.
func (c Chunk) Matches(b []byte) bool { return len(b) == c.Size && checksum(b) == c.CRC }

// Index is what an object says about itself and its predecessors.
type Index struct {
	Key       Key
	Size      int64 // of the whole object
	LastEpoch int32 // the leader epoch of its last offset
	Chunks    []Chunk
	Aborted   []index.AbortedTxn
	Manifest  Manifest

	seed section
}

// Entry returns the object's own line of its manifest.
func (ix *Index) Entry() Entry { return ix.Manifest.Objects[len(ix.Manifest.Objects)-1] }

type section struct {
	size int
	crc  uint32
}

type footer [sectionCount]section

// indexBytes returns the size of the sections after the seed, and of the footer.
func (f *footer) indexBytes() int {
	return f[abortedSection].size + f[chunkSection].size + f[manifestSection].size + footerBytes
}

// encodeTrailer returns everything that follows the batches, and sets ix.Size and ix.seed.
func (ix *Index) encodeTrailer(seed []byte) ([]byte, error) {
	var b, foot []byte
	for _, s := range [sectionCount][]byte{seed, ix.encodeAborted(), ix.encodeChunks(), ix.encodeManifest()} {
		if len(s) > sectionMax {
			return nil, fmt.Errorf("a section of %s has %d bytes, more than the limit of %d", ix.Key, len(s), sectionMax)
		}
		b = append(b, s...)
		foot = binary.LittleEndian.AppendUint32(foot, uint32(len(s)))
		foot = binary.LittleEndian.AppendUint32(foot, checksum(s))
	}
	foot = binary.LittleEndian.AppendUint32(foot, version)
	foot = binary.LittleEndian.AppendUint32(foot, checksum(foot))
	b = append(append(b, foot...), magic...)
	ix.Size, ix.seed = ix.Entry().Bytes+int64(len(b)), section{len(seed), checksum(seed)}
	return b, nil
}

func appendInts(b []byte, values ...int64) []byte {
	for _, v := range values {
		b = binary.AppendVarint(b, v)
	}
	return b
}

func (ix *Index) encodeAborted() []byte {
	var b []byte
	for _, t := range ix.Aborted {
		b = appendInts(b, t.ProducerID, t.FirstOffset-ix.Key.Begin, t.LastOffset-t.FirstOffset, t.LastStableOffset-t.LastOffset)
	}
	return b
}

func (ix *Index) encodeChunks() []byte {
	b := appendInts(nil, int64(ix.LastEpoch))
	for _, c := range ix.Chunks {
		b = appendInts(b, int64(c.Size), c.End-ix.Key.Begin, c.MaxTimestamp, int64(int32(c.CRC)))
	}
	return b
}

func appendName(b []byte, n Name, from int64) []byte {
	return binary.LittleEndian.AppendUint64(appendInts(b, n.Begin-from, int64(n.Epoch)), n.Random)
}

func (ix *Index) encodeManifest() []byte {
	m := ix.Manifest
	b := binary.LittleEndian.AppendUint64(append([]byte(nil), ix.Key.Topic[:]...), ix.Key.Run)
	b = appendInts(b, int64(ix.Key.Index), m.Begin(), int64(len(m.Pages)))
	for _, p := range m.Pages {
		b = appendInts(appendName(b, p.Holder, p.Begin), p.End-p.Begin, p.Bytes, p.MaxTimestamp)
	}
	for _, o := range m.Objects {
		b = appendInts(appendName(b, o.Name, o.Begin), o.End-o.Begin, o.Bytes, o.MaxTimestamp)
	}
	return b
}

// errVersion is no damage: a newer release can read the object.
var errVersion = errors.New("a newer version of Millrace has written the object")

// decodeFooter reads the footer at the end of tail.
func decodeFooter(tail []byte) (f footer, err error) {
	if len(tail) < footerBytes || string(tail[len(tail)-len(magic):]) != magic {
		return f, errors.New("it does not end with a footer")
	}
	b := tail[len(tail)-footerBytes:]
	word := func(i int) uint32 { return binary.LittleEndian.Uint32(b[4*i:]) }
	const versionWord = 2 * sectionCount
	if checksum(b[:4*(versionWord+1)]) != word(versionWord+1) {
		return f, errors.New("the footer's checksum does not match")
	}
	if word(versionWord) != version {
		return f, fmt.Errorf("%w (format %d)", errVersion, word(versionWord))
	}
	for i := range f {
		if word(2*i) > sectionMax {
			return f, errors.New("a section is too large")
		}
		f[i] = section{int(word(2 * i)), word(2*i + 1)}
	}
	return f, nil
}

// decodeIndex decodes the end of an object of size bytes. tail must have at least f.indexBytes() bytes.
func decodeIndex(key Key, size int64, f footer, tail []byte) (*Index, error) {
	ix := &Index{Key: key, Size: size, seed: f[seedSection]}
	b := tail[len(tail)-f.indexBytes():]
	for _, s := range []struct {
		section
		name   string
		decode func(*varint.Reader)
	}{
		{f[abortedSection], "list of aborted transactions", ix.decodeAborted},
		{f[chunkSection], "chunk table", ix.decodeChunks},
		{f[manifestSection], "manifest", ix.decodeManifest},
	} {
		r := varint.Reader{B: b[:s.size]}
		if checksum(r.B) != s.crc {
			return nil, fmt.Errorf("the checksum of the %s does not match", s.name)
		}
		if s.decode(&r); r.Bad {
			return nil, fmt.Errorf("the %s is malformed or belongs to another object", s.name)
		}
		b = b[s.size:]
	}
	var last Chunk
	if n := len(ix.Chunks); n > 0 {
		last = ix.Chunks[n-1]
	}
	e := ix.Entry()
	if last.End > e.End || last.Pos+int64(last.Size) != e.Bytes || e.Bytes+int64(ix.seed.size+f.indexBytes()) != size {
		return nil, errors.New("its size, chunk table and manifest disagree")
	}
	return ix, nil
}

func (ix *Index) decodeAborted(r *varint.Reader) {
	for len(r.B) > 0 {
		t := index.AbortedTxn{ProducerID: r.Int(), FirstOffset: ix.Key.Begin + r.Int()}
		t.LastOffset = t.FirstOffset + r.Int()
		t.LastStableOffset = t.LastOffset + r.Int()
		ix.Aborted = append(ix.Aborted, t)
	}
}

func (ix *Index) decodeChunks(r *varint.Reader) {
	ix.LastEpoch = r.Int32()
	for last := (Chunk{End: ix.Key.Begin}); len(r.B) > 0; {
		c := Chunk{Pos: last.Pos + int64(last.Size), Size: int(r.Int()), End: ix.Key.Begin + r.Int(), MaxTimestamp: r.Int(), CRC: uint32(r.Int32())}
		if c.Size < batch.HeaderSize || c.Size > math.MaxInt32 || c.End <= last.End {
			r.Fail()
		}
		ix.Chunks, last = append(ix.Chunks, c), c
	}
}

func readUint64(r *varint.Reader) uint64 {
	var b [8]byte
	r.Fill(b[:])
	return binary.LittleEndian.Uint64(b[:])
}

func readName(r *varint.Reader, from int64) Name {
	return Name{Begin: from + r.Int(), Epoch: r.Int32(), Random: readUint64(r)}
}

func (ix *Index) decodeManifest(r *varint.Reader) {
	var p Partition
	r.Fill(p.Topic[:])
	p.Run, p.Index = readUint64(r), r.Int32()
	m := &ix.Manifest
	at, pages := r.Int(), r.Int()
	for ; pages > 0 && !r.Bad; pages-- {
		page := Page{Holder: readName(r, at), Begin: at, End: at + r.Int(), Bytes: r.Int(), MaxTimestamp: r.Int()}
		m.Pages, at = append(m.Pages, page), page.End
	}
	for len(r.B) > 0 {
		e := Entry{Name: readName(r, at), End: at + r.Int(), Bytes: r.Int(), MaxTimestamp: r.Int()}
		m.Objects, at = append(m.Objects, e), e.End
	}
	if !m.gapless() || (Key{p, ix.Entry().Name}) != ix.Key {
		r.Fail()
	}
}
