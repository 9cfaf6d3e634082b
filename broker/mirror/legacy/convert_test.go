package legacy

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/engine/batch"
)

func encode(m message) []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(m.offset))
	b = append(b, 0, 0, 0, 0, 0, 0, 0, 0, m.magic, byte(m.codec))
	if m.logAppendTime {
		b[posAttributes] |= attrLogAppendTime
	}
	if m.magic == 1 {
		b = binary.BigEndian.AppendUint64(b, uint64(m.timestamp))
	}
	for _, field := range [][]byte{m.key, m.value} {
		n := int32(len(field))
		if field == nil {
			n = -1
		}
		b = append(binary.BigEndian.AppendUint32(b, uint32(n)), field...)
	}
	return sealed(b)
}

func sealed(b []byte) []byte {
	binary.BigEndian.PutUint32(b[posLength:], uint32(len(b)-posCRC))
	binary.BigEndian.PutUint32(b[posCRC:], crc32.ChecksumIEEE(b[posMagic:]))
	return b
}

// plain returns uncompressed messages whose timestamps are 100 above their offsets.
func plain(magic byte, offsets ...int64) (b []byte) {
	for _, o := range offsets {
		b = append(b, encode(message{offset: o, timestamp: 100 + o, magic: magic, value: fmt.Append(nil, "v", o)})...)
	}
	return b
}

func wrapped(t testing.TB, outer message, inner []byte) []byte {
	t.Helper()
	codec := map[batch.Codec]kgo.CompressionCodec{batch.Gzip: kgo.GzipCompression(), batch.Snappy: kgo.SnappyCompression(), batch.LZ4: kgo.Lz4Compression()}[outer.codec]
	c, err := kgo.DefaultCompressor(codec)
	if err != nil {
		t.Fatal(err)
	}
	outer.value, _ = c.Compress(new(bytes.Buffer), inner)
	if outer.magic == 0 && outer.codec == batch.LZ4 {
		outer.value[6] = byte(shortXXH32(outer.value[:6]) >> 8) // as Kafka writes it
	}
	return encode(outer)
}

// convertAll returns "offset@timestamp=value" of each record, and the number of batches.
func convertAll(src []byte, from int64) (records []string, batches int, err error) {
	for {
		out, n, err := Convert(nil, src, from, 1<<20)
		if err != nil || n == 0 {
			return records, batches, err
		}
		if src = src[n:]; len(out) == 0 {
			continue
		}
		batches++
		var r batch.Reader
		if _, err := batch.Validate(out); err != nil {
			panic(err)
		}
		if err := r.Reset(out, 1<<30); err != nil {
			panic(err)
		}
		for rec, err := r.Next(); !errors.Is(err, io.EOF); rec, err = r.Next() {
			if err != nil {
				panic(err)
			}
			value := string(rec.Value)
			if rec.IsTombstone() {
				value = "null"
			}
			records = append(records, fmt.Sprintf("%d@%d=%s", r.Offset(&rec), r.Timestamp(&rec), value))
		}
	}
}

func TestMessagesKeepOffsetTimeAndValue(t *testing.T) {
	type example struct {
		src     []byte
		from    int64
		want    string
		batches int
	}
	stamped := func(offset, at int64) []byte {
		return encode(message{offset: offset, timestamp: at, magic: 1, logAppendTime: true, value: []byte{}})
	}
	examples := map[string]example{
		"format 0":            {plain(0, 3, 4, 9), 0, "[3@-1=v3 4@-1=v4 9@-1=v9]", 1},
		"both formats":        {slices.Concat(plain(0, 3), plain(1, 4)), 0, "[3@-1=v3 4@104=v4]", 1},
		"from the middle":     {plain(1, 3, 4, 9), 4, "[4@104=v4 9@109=v9]", 1},
		"all below":           {plain(1, 3, 4), 5, "[]", 0},
		"a cut message":       {plain(1, 3, 4)[:60], 0, "[3@103=v3]", 1},
		"a tombstone":         {encode(message{offset: 1, key: []byte("k")}), 0, "[1@-1=null]", 1},
		"a large hole":        {plain(0, 1, 1<<40), 0, "[1@-1=v1 1099511627776@-1=v1099511627776]", 2},
		"the broker's time":   {slices.Concat(stamped(1, 7), stamped(2, 7), stamped(3, 8)), 0, "[1@7= 2@7= 3@8=]", 2},
		"the wrapper's time":  {wrapped(t, message{offset: 51, magic: 1, codec: batch.Gzip, logAppendTime: true, timestamp: 7}, plain(1, 0, 1)), 0, "[50@7=v0 51@7=v1]", 1},
		"inside of a wrapper": {wrapped(t, message{offset: 52, magic: 1, codec: batch.Gzip}, plain(1, 0, 1, 2)), 52, "[52@102=v2]", 1},
	}
	for _, codec := range []batch.Codec{batch.Gzip, batch.Snappy, batch.LZ4} {
		examples["format 0, "+codec.String()] = example{wrapped(t, message{offset: 53, codec: codec}, plain(0, 50, 53)), 0, "[50@-1=v50 53@-1=v53]", 1}
		examples["format 1, "+codec.String()] = example{wrapped(t, message{offset: 53, magic: 1, codec: codec}, plain(1, 1, 4)), 0, "[50@101=v1 53@104=v4]", 1}
	}
	for name, e := range examples {
		got, batches, err := convertAll(e.src, e.from)
		if fmt.Sprint(got) != e.want || batches != e.batches || err != nil {
			t.Errorf("%s: %v in %d batches, %v", name, got, batches, err)
		}
	}
}

func TestConversionStopsAtABatch(t *testing.T) {
	old := plain(1, 1, 2)
	src := append(slices.Clone(old), batch.BuildEmpty(3, 4, 0)...)
	if _, n, err := Convert(nil, src, 0, 1<<20); n != len(old) || err != nil || Is(src[n:]) {
		t.Errorf("used %d of %d bytes: %v", n, len(old), err)
	}
}

func TestDamagedMessagesAreRefused(t *testing.T) {
	flipped := plain(1, 1, 2)
	flipped[len(flipped)-1]++
	gzip := message{offset: 9, magic: 1, codec: batch.Gzip}
	for name, c := range map[string]struct {
		src  []byte
		want error
	}{
		"a flipped bit":       {flipped, batch.ErrCRC},
		"falling offsets":     {plain(0, 2, 1), batch.ErrRecord},
		"zstd":                {encode(message{magic: 1, codec: batch.Zstd}), batch.ErrCodec},
		"an empty wrapper":    {wrapped(t, gzip, nil), batch.ErrRecord},
		"a cut inner message": {wrapped(t, gzip, plain(1, 0)[:20]), batch.ErrShort},
		"a nested wrapper":    {wrapped(t, gzip, wrapped(t, gzip, plain(1, 0))), batch.ErrRecord},
		"offsets below zero":  {wrapped(t, gzip, plain(1, 0, 10)), batch.ErrRecord},
		"too much":            {wrapped(t, gzip, encode(message{magic: 1, value: make([]byte, 2<<20)})), batch.ErrTooLarge},
	} {
		if _, _, err := convertAll(c.src, 0); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// FuzzConvert relies on convertAll, which panics if a batch is invalid.
func FuzzConvert(f *testing.F) {
	f.Add(plain(0, 1, 2), int64(0))
	f.Add(plain(1, 0, 5), int64(7))
	f.Add(wrapped(f, message{offset: 5, codec: batch.LZ4}, plain(0, 4, 5)), int64(5))
	f.Fuzz(func(t *testing.T, b []byte, from int64) {
		_, _, _ = convertAll(b, from)
		if len(b) > posRest {
			b = sealed(slices.Clone(b))
			_, _, _ = convertAll(b, from)
			_, _, _ = convertAll(wrapped(t, message{offset: from, magic: 1, codec: batch.Snappy}, b), 0)
		}
	})
}
