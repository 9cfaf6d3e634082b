package batch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"runtime"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
)

// xerial frames src as the Java client does, in blocks of blockSize.
func xerial(src []byte, blockSize int) []byte {
	out := append([]byte(nil), xerialMagic...)
	out = binary.BigEndian.AppendUint32(out, 1)
	out = binary.BigEndian.AppendUint32(out, 1)
	for len(src) > 0 {
		n := min(blockSize, len(src))
		block := s2.EncodeSnappy(nil, src[:n])
		out = binary.BigEndian.AppendUint32(out, uint32(len(block)))
		out = append(out, block...)
		src = src[n:]
	}
	return out
}

func TestSnappyIsReadRawAndInXerialFrames(t *testing.T) {
	src := bytes.Repeat([]byte("some bytes that repeat "), 5000)
	for _, blockSize := range []int{1000, 32 << 10, 1 << 20} {
		got, err := Decompress(nil, xerial(src, blockSize), Snappy, limit)
		if err != nil || !bytes.Equal(got, src) {
			t.Fatalf("blocks of %d: %d bytes, %v", blockSize, len(got), err)
		}
	}
	got, err := Decompress(nil, s2.EncodeSnappy(nil, src), Snappy, limit)
	if err != nil || !bytes.Equal(got, src) {
		t.Fatalf("raw: %d bytes, %v", len(got), err)
	}
}

// Clients write zstd as a stream: nothing says how much will come, and text that repeats may be hundreds of times its packed size.
func TestZstdStreamsAreReadHoweverSmallTheyArePacked(t *testing.T) {
	for _, size := range []int{10 << 10, 20 << 10, 130 << 10, 200 << 10, 3 << 20} {
		src := bytes.Repeat([]byte("the same text again, "), size/20)
		var packed bytes.Buffer
		w, err := zstd.NewWriter(&packed, zstd.WithEncoderConcurrency(1))
		if err != nil {
			t.Fatal(err)
		}
		_, _ = w.Write(src)
		_ = w.Flush() // what is written in one go would say its size
		_ = w.Close()
		if got, err := Decompress(nil, packed.Bytes(), Zstd, limit); err != nil || !bytes.Equal(got, src) {
			t.Errorf("%d bytes packed to %d: %d came out: %v", len(src), packed.Len(), len(got), err)
		}
	}
}

func TestDecompressStopsExactlyAtTheLimit(t *testing.T) {
	src := bytes.Repeat([]byte("0123456789"), 10_000)
	packed := map[string][]byte{"xerial": xerial(src, 1<<10)}
	for _, c := range codecs[1:] {
		packed[c.String()] = compress(nil, src, c)
	}
	for name, p := range packed {
		codec := Snappy
		for _, c := range codecs {
			if c.String() == name {
				codec = c
			}
		}
		for _, buf := range [][]byte{nil, make([]byte, 10), make([]byte, 0, 1<<20)} {
			if got, err := Decompress(buf, p, codec, len(src)); err != nil || !bytes.Equal(got, src) {
				t.Errorf("%s, just enough: %d bytes, %v", name, len(got), err)
			}
			if got, err := Decompress(buf, p, codec, NoLimit); err != nil || !bytes.Equal(got, src) {
				t.Errorf("%s, no limit: %d bytes, %v", name, len(got), err)
			}
			if _, err := Decompress(buf, p, codec, len(src)-1); !errors.Is(err, ErrTooLarge) {
				t.Errorf("%s, one byte too few: %v", name, err)
			}
			if _, err := Decompress(buf, p, codec, 0); !errors.Is(err, ErrTooLarge) {
				t.Errorf("%s, nothing allowed: %v", name, err)
			}
		}
	}
}

// A small input must not cost more memory than was allowed, whatever it unpacks to or claims.
func TestBombsCostNoMoreThanTheLimit(t *testing.T) {
	const allowed = 1 << 20
	zeros := make([]byte, 64<<20)
	bombs := map[string]struct {
		codec Codec
		data  []byte
	}{
		"gzip":   {Gzip, compress(nil, zeros, Gzip)},
		"lz4":    {LZ4, compress(nil, zeros, LZ4)},
		"zstd":   {Zstd, compress(nil, zeros, Zstd)},
		"xerial": {Snappy, xerial(zeros[:16<<20], 32<<10)},
		// Nine bytes that claim 4 GiB.
		"snappy claim": {Snappy, []byte{0xff, 0xff, 0xff, 0xff, 0x0f, 0, 'x', 'y', 'z'}},
		// A frame that claims 2 GiB of content and has none.
		"zstd claim": {Zstd, []byte{0x28, 0xb5, 0x2f, 0xfd, 0xa0, 0, 0, 0, 0x80, 1, 0, 0}},
		// One that claims just what is allowed.
		"zstd small claim": {Zstd, []byte{0x28, 0xb5, 0x2f, 0xfd, 0xa0, 0, 0, 0x10, 0, 1, 0, 0}},
		// A window of 128 MiB, and of 3.75 TiB.
		"zstd window":      {Zstd, []byte{0x28, 0xb5, 0x2f, 0xfd, 0x00, 0x88, 1, 0, 0}},
		"zstd huge window": {Zstd, []byte{0x28, 0xb5, 0x2f, 0xfd, 0x00, 0xff, 1, 0, 0}},
	}
	for name, b := range bombs {
		t.Run(name, func(t *testing.T) {
			_, _ = Decompress(nil, b.data, b.codec, allowed) // the codec's own tables are made once
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			out, err := Decompress(nil, b.data, b.codec, allowed)
			runtime.ReadMemStats(&after)
			if len(out) > allowed {
				t.Fatalf("%d bytes came out", len(out))
			}
			if err == nil && len(out) > 0 {
				t.Fatalf("accepted with %d bytes", len(out))
			}
			if used := after.TotalAlloc - before.TotalAlloc; used > 12<<20 {
				t.Fatalf("%d bytes were allocated for %d bytes of input", used, len(b.data))
			}
		})
	}
}

func TestDamagedCompressionIsAnError(t *testing.T) {
	src := bytes.Repeat([]byte("damage "), 3000)
	for _, c := range codecs[1:] {
		packed := compress(nil, src, c)
		if _, err := Decompress(nil, packed[:len(packed)/2], c, limit); err == nil {
			t.Errorf("%s: half of it was accepted", c)
		}
		if _, err := Decompress(nil, []byte("no such format, really"), c, limit); !errors.Is(err, ErrCompress) {
			t.Errorf("%s: text was taken for it: %v", c, err)
		}
		// The decoder that has just failed must not spoil the next one.
		if got, err := Decompress(nil, packed, c, limit); err != nil || !bytes.Equal(got, src) {
			t.Errorf("%s: after a failure: %v", c, err)
		}
	}
	for name, data := range map[string][]byte{
		"header only cut": xerialMagic,
		"block size cut":  append(xerial(nil, 1), 0, 0),
		"block cut":       append(xerial(nil, 1), 0, 0, 1, 0, 5),
		"negative block":  append(xerial(nil, 1), 0xff, 0xff, 0xff, 0xff, 5),
	} {
		if _, err := Decompress(nil, data, Snappy, limit); !errors.Is(err, ErrCompress) {
			t.Errorf("xerial, %s: %v", name, err)
		}
	}
}

func TestRecompressedBatchHasTheSameRecords(t *testing.T) {
	build := func(c Codec) []byte {
		b := NewBuilder(7, 3)
		b.SetCodec(c)
		b.SetProducer(5, 1, 20)
		for i := range int32(100) {
			b.AppendAt(i, 1000+int64(i), []byte{byte(i)}, bytes.Repeat([]byte("value "), 10), nil)
		}
		return b.Build()
	}
	for _, from := range codecs {
		for _, to := range codecs {
			got, newest, bad, err := Recompress(build(from), to, &anyRecord, limit, limit)
			want := build(to)
			if to == Snappy { // as Kafka writes it
				h, _ := ParseHeader(want)
				want = append(want[:HeaderSize], xerial(build(None)[HeaderSize:], streamPiece)...)
				seal(want, h)
			}
			if err != nil || bad != nil || newest != 1099 || !bytes.Equal(got, want) {
				t.Errorf("%v to %v: %d bytes, %v", from, to, len(got), err)
			}
		}
		if from == None {
			continue
		}
		if _, _, _, err := Recompress(build(from), None, &anyRecord, 1000, limit); !errors.Is(err, ErrTooLarge) {
			t.Errorf("%v, more than may unfold: %v", from, err)
		}
	}
}
