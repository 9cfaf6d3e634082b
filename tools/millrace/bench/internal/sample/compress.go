package sample

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"errors"
	"io"
	"slices"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"millrace/engine/batch"
)

// Positions in a record batch.
const (
	lengthAt     = 8
	lengthEnd    = 12
	attributesAt = 21
)

// The framing of Kafka's Java client.
const (
	xerialHeader = "\x82SNAPPY\x00\x00\x00\x00\x01\x00\x00\x00\x01"
	xerialBlock  = 32 << 10
	zstdWindow   = 2 << 20
)

// compressor compresses batches in the framing of Kafka's Java client, which decides how much work a broker has: that
// client writes streams, so no frame tells its uncompressed size in advance. The zero value is ready for use.
type compressor struct {
	gzip *gzip.Writer
	zstd *zstd.Encoder
}

// compress returns an uncompressed batch in a codec, without a valid checksum.
func (c *compressor) compress(plain []byte, codec batch.Codec) []byte {
	out, records := bytes.NewBuffer(slices.Clone(plain[:batch.HeaderSize])), plain[batch.HeaderSize:]
	var err error
	switch codec {
	case batch.None:
		return plain
	case batch.Gzip:
		if c.gzip == nil {
			c.gzip = gzip.NewWriter(nil)
		}
		c.gzip.Reset(out)
		err = errors.Join(write(c.gzip, records), c.gzip.Close())
	case batch.Snappy:
		out.WriteString(xerialHeader)
		for block := range slices.Chunk(records, xerialBlock) {
			packed := s2.EncodeSnappy(nil, block)
			out.Write(binary.BigEndian.AppendUint32(nil, uint32(len(packed))))
			out.Write(packed)
		}
	case batch.LZ4:
		w := lz4.NewWriter(out)
		err = errors.Join(w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false)), write(w, records), w.Close())
	case batch.Zstd:
		err = c.writeZstd(out, records)
	}
	if err != nil {
		panic("BUG: compressing into memory failed: " + err.Error())
	}
	b := out.Bytes()
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-lengthEnd))
	binary.BigEndian.PutUint16(b[attributesAt:], uint16(codec))
	return b
}

// writeZstd flushes before it closes, as the Java client does. The frame then has no content size and an empty last block.
func (c *compressor) writeZstd(out io.Writer, records []byte) (err error) {
	if c.zstd == nil {
		c.zstd, err = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(zstdWindow), zstd.WithEncoderCRC(false))
		if err != nil {
			return err
		}
	}
	c.zstd.Reset(out)
	return errors.Join(write(c.zstd, records), c.zstd.Flush(), c.zstd.Close())
}

func write(w io.Writer, b []byte) error {
	_, err := w.Write(b)
	return err
}
