package format

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/klauspost/crc32"

	"millrace/engine/epoch"
	"millrace/engine/index"
	"millrace/engine/producer"
)

// A checkpoint file is a head and frames. A frame holds entries of some logs; the newest entry of a log counts.
const (
	checkpointMagic     = 0x31504b434c4c494d // "MILLCKP1"
	frameMagic          = 0x314d52464c4c494d // "MILLFRM1"
	checkpointVersion   = 1
	CheckpointHeadBytes = 64
	FrameHeadBytes      = 64
	FrameBytesTarget    = 4 << 20

	// FeatureEnded is set in checkpoints whose entries may have markers that are not settled (producer.State.Remembers). Versions
	// without transactions refuse such a checkpoint. It is set only where a transaction has ended.
	FeatureEnded            = uint64(1)
	knownCheckpointFeatures = FeatureEnded | FeatureStubs
)

// CheckpointHead is the start of a checkpoint file.
type CheckpointHead struct {
	Features    uint64
	DirectoryID [16]byte
	Shard       uint32
	Number      uint64
}

// Encode returns the bytes of the head.
func (h *CheckpointHead) Encode() []byte {
	le := binary.LittleEndian
	b := make([]byte, CheckpointHeadBytes)
	le.PutUint64(b[0:], checkpointMagic)
	le.PutUint32(b[12:], checkpointVersion)
	le.PutUint64(b[16:], h.Features)
	copy(b[24:40], h.DirectoryID[:])
	le.PutUint32(b[40:], h.Shard)
	le.PutUint64(b[48:], h.Number)
	le.PutUint32(b[8:], crc32.Checksum(b[12:], Castagnoli))
	return b
}

// DecodeCheckpointHead is the inverse of Encode.
func DecodeCheckpointHead(b []byte) (CheckpointHead, error) {
	le := binary.LittleEndian
	var h CheckpointHead
	switch {
	case len(b) < CheckpointHeadBytes || le.Uint64(b) != checkpointMagic:
		return h, errors.New("not a checkpoint")
	case le.Uint32(b[8:]) != crc32.Checksum(b[12:CheckpointHeadBytes], Castagnoli):
		return h, errors.New("head checksum mismatch")
	case le.Uint32(b[12:]) != checkpointVersion:
		return h, fmt.Errorf("version %d, this version knows %d", le.Uint32(b[12:]), checkpointVersion)
	}
	h.Features = le.Uint64(b[16:])
	copy(h.DirectoryID[:], b[24:40])
	h.Shard = le.Uint32(b[40:])
	h.Number = le.Uint64(b[48:])
	if unknown := h.Features &^ knownCheckpointFeatures; unknown != 0 {
		return h, fmt.Errorf("unknown features %#x", unknown)
	}
	return h, nil
}

// FrameHead precedes the entries of a frame.
type FrameHead struct {
	Seq        uint64 // within the file, from 1
	ReplayLSN  uint64 // every record below is covered by the entries up to here
	NextLogID  uint64 // highest log id that was given out
	LSNFloor   uint64 // every LSN up to this one may have been used
	Generation uint64 // every WAL generation up to this one may have been used
	Length     uint32
	Count      uint32
}

// Put writes the head; b holds head and payload.
func (h *FrameHead) Put(b []byte) {
	le := binary.LittleEndian
	le.PutUint64(b[0:], frameMagic)
	le.PutUint32(b[12:], checkpointVersion)
	le.PutUint64(b[16:], h.Seq)
	le.PutUint64(b[24:], h.ReplayLSN)
	le.PutUint64(b[32:], h.NextLogID)
	le.PutUint64(b[40:], h.LSNFloor)
	le.PutUint64(b[48:], h.Generation)
	le.PutUint32(b[56:], h.Length)
	le.PutUint32(b[60:], h.Count)
	le.PutUint32(b[8:], crc32.Checksum(b[12:], Castagnoli))
}

// peekFrame reads a head without checking its checksum. ok is false if the bytes cannot be one.
func peekFrame(b []byte) (h FrameHead, ok bool) {
	le := binary.LittleEndian
	if len(b) < FrameHeadBytes || le.Uint64(b) != frameMagic || le.Uint32(b[12:]) != checkpointVersion {
		return h, false
	}
	h.Seq = le.Uint64(b[16:])
	h.ReplayLSN = le.Uint64(b[24:])
	h.NextLogID = le.Uint64(b[32:])
	h.LSNFloor = le.Uint64(b[40:])
	h.Generation = le.Uint64(b[48:])
	h.Length = le.Uint32(b[56:])
	h.Count = le.Uint32(b[60:])
	return h, uint64(h.Count)*entryBytesMin <= uint64(h.Length)
}

// checkFrame verifies head and payload.
func checkFrame(b []byte) bool {
	return binary.LittleEndian.Uint32(b[8:]) == crc32.Checksum(b[12:], Castagnoli)
}

// entryBytesMin is a lower bound for an encoded entry with its length. It bounds what a damaged count can allocate.
const entryBytesMin = 12

// SplitEntries cuts a frame's payload into entries.
func SplitEntries(payload []byte, count uint32) ([][]byte, error) {
	list := make([][]byte, 0, count)
	for range count {
		if len(payload) < 4 {
			return nil, errors.New("entry beyond the frame")
		}
		n := binary.LittleEndian.Uint32(payload)
		if uint64(n) > uint64(len(payload)-4) || n < 8 {
			return nil, errors.New("entry length")
		}
		list = append(list, payload[4:4+n])
		payload = payload[4+n:]
	}
	if len(payload) != 0 {
		return nil, errors.New("bytes behind the last entry")
	}
	return list, nil
}

// LogEntry is a log's stable state as a checkpoint keeps it.
type LogEntry struct {
	LogID      uint64
	TopicID    [16]byte
	Partition  int32
	Topic      string
	Dropped    bool
	DropLSN    uint64 // of the Drop record
	Quarantine string
	Seq        uint64
	Start, End int64
	Local      int64  // local start of a tiered log, if it is above Start; else 0
	Run        uint64 // of the objects with the records below Local
	HW         int64
	Epoch      int32
	Segments   []SegmentEntry
	Written    int64
	Tail       []byte
	Active     *SegmentIndex // of the last segment, when it is not sealed
	Indexed    int64
	Producers  []byte // encoded; nil for none
	Epochs     epoch.Cache
	Aborted    index.Aborted
}

// SetLocal gives the entry a local start and its run, unless the log starts there or above.
func (e *LogEntry) SetLocal(local int64, run uint64) {
	if e.Local, e.Run = 0, 0; local > e.Start {
		e.Local, e.Run = local, run
	}
}

// Features are the feature bits that a checkpoint with this entry must have.
func (e *LogEntry) Features() (bits uint64) {
	if !producer.IsPlain(e.Producers) {
		bits |= FeatureEnded
	}
	for i := range e.Segments {
		if e.Segments[i].Kept.First != 0 {
			bits |= FeatureStubs
		}
	}
	return bits
}

// SegmentEntry is a segment as its log's entry keeps it. It holds the offsets [Base, Next).
type SegmentEntry struct {
	Base, Next       int64
	Generation       uint64
	Size             int64
	MaxTime, MaxBase int64
	Created          int64
	Sealed, HasFile  bool
	Kept             KeptRange
	// Unstamped is when the newest batch without a timestamp arrived, in Unix milliseconds; 0 if no such time is known. It is stored,
	// negated, in the place of MaxBase, which is then read as -1. Earlier versions keep a negative MaxBase, and index nothing with it.
	Unstamped int64
}

// FileName is the name of the segment's file, see SegmentFile.
func (g *SegmentEntry) FileName(ext string) string { return SegmentFile(g.Base, g.Generation, ext) }

const (
	entryDropped   = 1 << 0
	entryActive    = 1 << 1
	entryProducers = 1 << 2
	entryLocal     = 1 << 3

	segmentSealed  = 1 << 0
	segmentHasFile = 1 << 1
	segmentStubs   = 1 << 2
)

// AppendTo appends the encoded entry to b, with its length.
func (e *LogEntry) AppendTo(b []byte) []byte {
	at := len(b)
	b = append(b, 0, 0, 0, 0)
	b = binary.LittleEndian.AppendUint64(b, e.LogID)
	var flags uint64
	if e.Dropped {
		flags |= entryDropped
	}
	if e.Active != nil {
		flags |= entryActive
	}
	if e.Producers != nil {
		flags |= entryProducers
	}
	if e.Local != 0 {
		flags |= entryLocal
	}
	b = binary.AppendUvarint(b, flags)
	b = append(b, e.TopicID[:]...)
	b = binary.AppendVarint(b, int64(e.Partition))
	b = appendBytes(b, []byte(e.Topic))
	b = binary.AppendUvarint(b, e.DropLSN)
	b = appendBytes(b, []byte(e.Quarantine))
	b = binary.AppendUvarint(b, e.Seq)
	b = binary.AppendVarint(b, e.Start)
	b = binary.AppendVarint(b, e.End)
	b = binary.AppendVarint(b, e.HW)
	b = binary.AppendVarint(b, int64(e.Epoch))
	b = binary.AppendUvarint(b, uint64(len(e.Segments)))
	for i := range e.Segments {
		g := &e.Segments[i]
		var f uint64
		if g.Sealed {
			f |= segmentSealed
		}
		if g.HasFile {
			f |= segmentHasFile
		}
		if g.Kept.First != 0 {
			f |= segmentStubs
		}
		b = binary.AppendUvarint(b, f)
		maxBase := g.MaxBase
		if g.Unstamped > 0 {
			maxBase = -g.Unstamped
		}
		for _, v := range []int64{g.Base, g.Next - g.Base, g.Size, g.MaxTime, maxBase, g.Created} {
			b = binary.AppendVarint(b, v)
		}
		b = binary.AppendUvarint(b, g.Generation)
		if k := &g.Kept; k.First != 0 {
			for _, v := range []uint64{k.First, k.Last - k.First, uint64(k.Stubs), uint64(k.Bytes)} {
				b = binary.AppendUvarint(b, v)
			}
		}
	}
	b = binary.AppendVarint(b, e.Written)
	b = appendBytes(b, e.Tail)
	if e.Active != nil {
		b = binary.AppendVarint(b, e.Indexed)
		b = appendBytes(b, e.Active.Offsets.AppendTo(nil))
		b = appendBytes(b, e.Active.Times.AppendTo(nil))
	}
	if e.Producers != nil {
		b = appendBytes(b, e.Producers)
	}
	b = appendBytes(b, e.Epochs.AppendTo(nil))
	b = appendBytes(b, e.Aborted.AppendTo(nil))
	if e.Local != 0 {
		b = binary.AppendUvarint(binary.AppendVarint(b, e.Local), e.Run)
	}
	binary.LittleEndian.PutUint32(b[at:], uint32(len(b)-at-4))
	return b
}

func appendBytes(b, p []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(p)))
	return append(b, p...)
}

// fields reads what AppendTo wrote. After the first error all values are zero.
type fields struct {
	b   []byte
	err error
}

func (d *fields) fail(what string) {
	if d.err == nil {
		d.err = errors.New(what)
	}
	d.b = nil
}

func (d *fields) uvarint() uint64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 {
		d.fail("number cut off")
		return 0
	}
	d.b = d.b[n:]
	return v
}

func (d *fields) varint() int64 {
	v, n := binary.Varint(d.b)
	if n <= 0 {
		d.fail("number cut off")
		return 0
	}
	d.b = d.b[n:]
	return v
}

func (d *fields) int32() int32 {
	v := d.varint()
	if v < math.MinInt32 || v > math.MaxInt32 {
		d.fail("number out of range")
	}
	return int32(v)
}

func (d *fields) bytes() []byte {
	n := d.uvarint()
	if n > uint64(len(d.b)) {
		d.fail("bytes cut off")
		return nil
	}
	p := d.b[:n:n]
	d.b = d.b[n:]
	return p
}

// DecodeLogEntry reads one entry (without its length).
func DecodeLogEntry(b []byte) (*LogEntry, error) {
	if len(b) < 8 {
		return nil, errors.New("entry too short")
	}
	e := &LogEntry{LogID: binary.LittleEndian.Uint64(b)}
	d := fields{b: b[8:]}
	flags := d.uvarint()
	if flags&^(entryDropped|entryActive|entryProducers|entryLocal) != 0 {
		d.fail("unknown flags")
	}
	e.Dropped = flags&entryDropped != 0
	if len(d.b) < len(e.TopicID) {
		d.fail("topic id cut off")
	} else {
		copy(e.TopicID[:], d.b)
		d.b = d.b[len(e.TopicID):]
	}
	e.Partition = d.int32()
	e.Topic = string(d.bytes())
	e.DropLSN = d.uvarint()
	e.Quarantine = string(d.bytes())
	e.Seq = d.uvarint()
	e.Start = d.varint()
	e.End = d.varint()
	e.HW = d.varint()
	e.Epoch = d.int32()
	n := d.uvarint()
	if n > uint64(len(d.b))/8 { // a segment takes at least 8 bytes
		d.fail("too many segments")
		n = 0
	}
	e.Segments = make([]SegmentEntry, n)
	for i := range e.Segments {
		e.Segments[i].decode(&d)
	}
	e.Written = d.varint()
	e.Tail = append([]byte(nil), d.bytes()...)
	if flags&entryActive != 0 {
		e.Indexed = d.varint()
		e.Active = new(SegmentIndex)
		var err error
		if e.Active.Offsets, err = index.DecodeOffsets(d.bytes()); err != nil {
			d.fail(err.Error())
		}
		if e.Active.Times, err = index.DecodeTimes(d.bytes()); err != nil {
			d.fail(err.Error())
		}
	}
	if flags&entryProducers != 0 {
		e.Producers = d.bytes()
	}
	var err error
	if e.Epochs, err = epoch.Decode(d.bytes()); err != nil {
		d.fail(err.Error())
	}
	if e.Aborted, err = index.DecodeAborted(d.bytes()); err != nil {
		d.fail(err.Error())
	}
	if flags&entryLocal != 0 {
		if e.Local, e.Run = d.varint(), d.uvarint(); e.Local == 0 {
			d.fail("local start 0")
		}
	}
	if len(d.b) != 0 {
		d.fail("bytes behind the entry")
	}
	if d.err == nil {
		d.err = e.Check()
	}
	return e, d.err
}

func (g *SegmentEntry) decode(d *fields) {
	f := d.uvarint()
	if f&^(segmentSealed|segmentHasFile|segmentStubs) != 0 {
		d.fail("unknown segment flags")
	}
	g.Sealed, g.HasFile = f&segmentSealed != 0, f&segmentHasFile != 0
	g.Base = d.varint()
	g.Next = g.Base + d.varint()
	g.Size = d.varint()
	g.MaxTime = d.varint()
	if g.MaxBase = d.varint(); g.MaxBase < -1 {
		g.MaxBase, g.Unstamped = -1, max(-g.MaxBase, 0)
	}
	g.Created = d.varint()
	g.Generation = d.uvarint()
	if f&segmentStubs != 0 {
		if g.Kept.First = d.uvarint(); g.Kept.First == 0 {
			d.fail("kept file 0")
		}
		g.Kept.Last = g.Kept.First + d.uvarint()
		g.Kept.Stubs, g.Kept.Bytes = int64(d.uvarint()), int64(d.uvarint())
	}
}

// Check verifies the invariants of an entry.
func (e *LogEntry) Check() error {
	if e.Start < 0 || e.End < e.Start || e.Topic == "" || len(e.Topic) > MaxTopicBytes {
		return errors.New("impossible offsets or topic")
	}
	if e.Local != 0 && (e.Local <= e.Start || e.Local > e.End || e.Run == 0) {
		return errors.New("impossible local start")
	}
	last := int64(-1)
	for i := range e.Segments {
		g := &e.Segments[i]
		switch {
		case g.Base < last || g.Base < 0 || g.Next < g.Base || g.Size < 0:
			return fmt.Errorf("segment %d: impossible offsets or size", i)
		case !g.Sealed && i != len(e.Segments)-1:
			return fmt.Errorf("segment %d is active but not the last", i)
		case !g.Kept.possible(g.Size):
			return fmt.Errorf("segment %d: impossible range of kept files", i)
		case g.Sealed && g.Size > 0 && !g.HasFile:
			return fmt.Errorf("segment %d is sealed and has no file", i)
		}
		last = g.Next
	}
	if last > e.End {
		return errors.New("segments reach beyond the end")
	}
	n := len(e.Segments)
	switch hasActive := n > 0 && !e.Segments[n-1].Sealed; {
	case !hasActive && (e.Written != 0 || len(e.Tail) != 0 || e.Active != nil):
		return errors.New("tail without an active segment")
	case hasActive && e.Active == nil:
		return errors.New("active segment without an index")
	case hasActive && (e.Written < 0 || e.Written%BlockSize != 0 || len(e.Tail) >= BlockSize || e.Written+int64(len(e.Tail)) != e.Segments[n-1].Size):
		return errors.New("active segment's lengths do not fit")
	case hasActive && e.Written > 0 && !e.Segments[n-1].HasFile:
		return errors.New("written blocks without a file")
	}
	if e.Producers != nil {
		if _, err := producer.Decode(e.Producers); err != nil {
			return err
		}
	}
	return nil
}
