package object

import (
	"cmp"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"

	"github.com/klauspost/crc32"

	"millrace/broker/tier/store"
	"millrace/engine/batch"
	"millrace/engine/index"
)

const (
	// MaxBytes is the greatest size of an object's batches, unless there is only one.
	MaxBytes = 128 << 20
	// ChunkBytes is the greatest size of a chunk, unless it has only one batch.
	ChunkBytes = 4 << 20

	pageObjects = 256
)

var (
	// ErrChanged means that the batches of an upload are not those that the Builder has checked.
	ErrChanged = errors.New("the batches have changed since they were checked")
	// ErrOrder means that the offsets or the leader epoch of a batch do not follow those of the previous batch.
	ErrOrder = errors.New("the batch does not follow the previous one")
)

// Options configure a Builder. Only tests change the sizes.
type Options struct {
	MD5         bool // compute Body.MD5
	ChunkBytes  int
	PageObjects int
}

// Builder makes the first of an upload's two passes over the batches. It checks them and keeps only their checksums, so an
// upload needs neither a temporary file nor memory for the object.
type Builder struct {
	options Options
	key     Key
	chunks  []Chunk
	end     int64
	bytes   int64
	epoch   int32
	md5     hash.Hash // nil without Options.MD5

	unstamped bool // a record has no timestamp
}

// NewBuilder begins the object with the given key.
func NewBuilder(key Key, o Options) *Builder {
	o.ChunkBytes, o.PageObjects = cmp.Or(o.ChunkBytes, ChunkBytes), cmp.Or(o.PageObjects, pageObjects)
	b := &Builder{options: o, key: key, end: key.Begin, epoch: -1}
	if o.MD5 {
		b.md5 = md5.New()
	}
	return b
}

// End returns the offset after the last batch.
func (b *Builder) End() int64 { return b.end }

// Fits reports whether the object has room for a batch of this size.
func (b *Builder) Fits(size int) bool { return b.bytes == 0 || b.bytes+int64(size) <= MaxBytes }

// Add checks one whole batch and adds it. Offsets may have holes, as compaction leaves them. After an error the Builder is
// unchanged.
func (b *Builder) Add(data []byte) (batch.Header, error) {
	h, err := batch.Validate(data)
	if err != nil {
		return h, err
	}
	if h.NextOffset() <= b.end || b.bytes > 0 && h.BaseOffset < b.end || h.LeaderEpoch < b.epoch {
		return h, fmt.Errorf("%w: offset %d in epoch %d after offset %d in epoch %d", ErrOrder, h.BaseOffset, h.LeaderEpoch, b.end-1, b.epoch)
	}
	if n := len(b.chunks); n == 0 || b.chunks[n-1].Size+len(data) > b.options.ChunkBytes {
		b.chunks = append(b.chunks, Chunk{Pos: b.bytes, MaxTimestamp: -1})
	}
	b.end, b.epoch, b.bytes = h.NextOffset(), h.LeaderEpoch, b.bytes+int64(len(data))
	c := &b.chunks[len(b.chunks)-1]
	c.Size, c.End, c.CRC = c.Size+len(data), b.end, crc32.Update(c.CRC, castagnoli, data)
	if h.NumRecords > 0 {
		c.MaxTimestamp, b.unstamped = max(c.MaxTimestamp, h.MaxTimestamp), b.unstamped || h.Unstamped()
	}
	if b.md5 != nil {
		b.md5.Write(data)
	}
	return h, nil
}

// Trailer is what an object holds besides its batches.
type Trailer struct {
	End       int64 // counts only if it is above Builder.End, after a hole in the offsets
	LastEpoch int32
	Aborted   []index.AbortedTxn
	Seed      []byte
	Previous  Manifest // of the object that ends where this one begins; empty for the first object
	Start     int64    // the log start; older objects are left out of the manifest
}

// Upload is a finished object, apart from its batches.
type Upload struct {
	Index   *Index
	trailer []byte
	md5     []byte
}

// Finish completes the object. The Builder must not be used afterwards.
func (b *Builder) Finish(t Trailer) (*Upload, error) {
	e := Entry{Name: b.key.Name, End: max(b.end, t.End), Bytes: b.bytes, MaxTimestamp: -1}
	for _, c := range b.chunks {
		e.MaxTimestamp = max(e.MaxTimestamp, c.MaxTimestamp)
	}
	if b.unstamped && e.MaxTimestamp >= 0 {
		e.MaxTimestamp = max(e.MaxTimestamp, e.UploadedBy())
	}
	ix := &Index{Key: b.key, LastEpoch: t.LastEpoch, Chunks: b.chunks, Aborted: t.Aborted, Manifest: t.Previous.next(e, t.Start, b.options.PageObjects)}
	if !ix.Manifest.gapless() {
		return nil, fmt.Errorf("%s is empty or does not continue the previous manifest", b.key)
	}
	trailer, err := ix.encodeTrailer(t.Seed)
	if err != nil {
		return nil, err
	}
	u := &Upload{Index: ix, trailer: trailer}
	if b.md5 != nil {
		b.md5.Write(trailer)
		u.md5 = b.md5.Sum(nil)
	}
	return u, nil
}

// Body returns the object's content. batches must return a reader of the batches that were added. If they differ, the body
// fails with ErrChanged before its end, so that the store keeps nothing.
func (u *Upload) Body(batches func() io.Reader) store.Body {
	return store.Body{Size: u.Index.Size, MD5: u.md5, Open: func() io.Reader {
		return &secondPass{batches: batches(), chunks: u.Index.Chunks, trailer: u.trailer}
	}}
}

// Confirm reads the object's index back from the store.
func (u *Upload) Confirm(ctx context.Context, s store.Store) error {
	got, err := ReadIndex(ctx, s, u.Index.Key)
	if err == nil && (got.Size != u.Index.Size || !slices.Equal(got.Chunks, u.Index.Chunks)) {
		return damaged(u.Index.Key, errors.New("it is not the object that was uploaded"))
	}
	return err
}

// secondPass reads the batches, compares each chunk with its checksum, and then reads the trailer.
type secondPass struct {
	batches io.Reader
	chunks  []Chunk // those that are not complete yet
	done    int     // bytes of chunks[0]
	crc     uint32  // of these bytes
	trailer []byte
}

func (s *secondPass) Read(p []byte) (int, error) {
	if len(s.chunks) == 0 {
		if len(s.trailer) == 0 {
			return 0, io.EOF
		}
		n := copy(p, s.trailer)
		s.trailer = s.trailer[n:]
		return n, nil
	}
	c := &s.chunks[0]
	n, err := io.ReadFull(s.batches, p[:min(len(p), c.Size-s.done)])
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = ErrChanged
	}
	if err != nil {
		return 0, err
	}
	s.done, s.crc = s.done+n, crc32.Update(s.crc, castagnoli, p[:n])
	if s.done == c.Size {
		if s.crc != c.CRC {
			return 0, ErrChanged
		}
		s.chunks, s.done, s.crc = s.chunks[1:], 0, 0
	}
	return n, nil
}
