package batch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"github.com/pierrec/lz4/v4"

	"millrace/internal/testkit/must"
)

// formRecord is one record of 24 bytes without a key, whose value repeats a letter.
var formRecord = appendRecord(nil, 0, 0, nil, bytes.Repeat([]byte("a"), 17), nil)

type form struct {
	codec    Codec
	packed   []byte
	portable bool
}

func storedLZ4(header string, blocks ...[]byte) []byte {
	out := []byte(header)
	for _, b := range blocks {
		out = append(binary.LittleEndian.AppendUint32(out, uint32(len(b))|lz4Stored), b...)
	}
	return append(out, 0, 0, 0, 0)
}

// rawZstd returns a frame without a content size, as a streaming compressor writes it.
func rawZstd(windowLog byte, content []byte) []byte {
	out := []byte{0x28, 0xb5, 0x2f, 0xfd, 0, (windowLog - 10) << 3}
	for block := range slices.Chunk(content, zstdBlockMax) {
		out = append(append(out, byte(len(block)<<3), byte(len(block)>>5), byte(len(block)>>13)), block...)
	}
	return append(out, 1, 0, 0)
}

// forms returns formRecord in the forms that Go's decoders read.
func forms(t testing.TB) map[string]form {
	r, front, back := formRecord, formRecord[:9], formRecord[9:]
	skippable := []byte{0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 0}
	s2Block := slices.Concat([]byte{24, 6 << 2}, r[:7], []byte{17, 1, 17, 0, 0, 0}) // the distance 0 repeats the last one
	written := func(options ...lz4.Option) []byte {
		var out bytes.Buffer
		w := lz4.NewWriter(&out)
		must.OK(t, w.Apply(options...))
		mustWrite(w, r)
		return out.Bytes()
	}
	return map[string]form{
		"gzip":                          {Gzip, compress(nil, r, Gzip), true},
		"gzip of two members":           {Gzip, compress(compress(nil, front, Gzip), back, Gzip), false},
		"snappy":                        {Snappy, compress(nil, r, Snappy), true},
		"xerial":                        {Snappy, xerial(r, 9), true},
		"S2":                            {Snappy, s2Block, false},
		"S2 in xerial":                  {Snappy, slices.Concat(xerial(nil, 1), []byte{0, 0, 0, byte(len(s2Block))}, s2Block), false},
		"lz4":                           {LZ4, compress(nil, r, LZ4), true},
		"lz4 of two blocks":             {LZ4, storedLZ4(lz4PlainHeader, front, back), true},
		"lz4 with all options":          {LZ4, written(lz4.BlockChecksumOption(true), lz4.ChecksumOption(true), lz4.SizeOption(24)), true},
		"lz4 with linked blocks":        {LZ4, storedLZ4(lz4Magic+"\x40\x40\xc0", r), false},
		"lz4 with an empty block":       {LZ4, storedLZ4(lz4PlainHeader, front, nil, back), false},
		"lz4 of two frames":             {LZ4, compress(compress(nil, front, LZ4), back, LZ4), false},
		"lz4 behind a skipped frame":    {LZ4, compress(skippable, r, LZ4), false},
		"lz4 in a legacy frame":         {LZ4, append([]byte{0x02, 0x21, 0x4c, 0x18, 26, 0, 0, 0, 0xf0, 9}, r...), false},
		"lz4 with a late match":         {LZ4, slices.Concat([]byte(lz4PlainHeader), []byte{12, 0, 0, 0, 0x7c}, r[:7], []byte{1, 0, 0x10, 0, 0, 0, 0, 0}), false},
		"lz4 of 4 MiB with a short end": {LZ4, slices.Concat([]byte(lz4Magic+"\x60\x70\x73"), []byte{12, 0, 0, 0, 0x7c}, r[:7], []byte{1, 0, 0x10, 0, 0, 0, 0, 0}), false},
		"lz4 with a short last match":   {LZ4, slices.Concat([]byte(lz4PlainHeader), []byte{19, 0, 0, 0, 0x74}, r[:7], []byte{1, 0, 0, 1, 0, 0x50}, r[19:], []byte{0, 0, 0, 0}), false},
		"zstd":                          {Zstd, compress(nil, r, Zstd), true},
		"zstd, window of 128 MiB":       {Zstd, rawZstd(27, r), true},
		"zstd, window of 256 MiB":       {Zstd, rawZstd(28, r), false},
		"zstd, wide second frame":       {Zstd, append(rawZstd(20, front), rawZstd(28, back)...), false},
	}
}

func inspectPortable(b []byte) (int64, []BadRecord, error) {
	h, err := Validate(b)
	if err != nil {
		return 0, nil, err
	}
	return InspectPortable(b, &h, &anyRecord, 4<<20)
}

func TestFormsThatSomeConsumersCannotReadAreCompressedAnew(t *testing.T) {
	want := describe(t, packedBatch(None, 1, formRecord), allRecords)
	for name, f := range forms(t) {
		t.Run(name, func(t *testing.T) {
			raw := packedBatch(f.codec, 1, f.packed)
			if _, bad, err := inspectPortable(raw); bad != nil || f.portable && err != nil || !f.portable && !errors.Is(err, ErrNotPortable) {
				t.Fatalf("the inspection says %v, %v", bad, err)
			}
			must.OK(t, CheckRecords(raw, NoLimit)) // earlier releases have stored all of them
			out, _, _, err := Recompress(raw, f.codec, &anyRecord, NoLimit, NoLimit)
			must.OK(t, err)
			if _, bad, err := inspectPortable(out); bad != nil || err != nil || !bytes.Equal(describe(t, out, allRecords), want) {
				t.Errorf("the copy %x: %v, %v", out, bad, err)
			}
		})
	}
}

func TestAZstdWindowCostsNoMoreThanTheContent(t *testing.T) {
	raw := packedBatch(Zstd, 1, rawZstd(27, appendRecord(nil, 0, 0, nil, make([]byte, 2<<20), nil)))
	h, err := Validate(raw)
	must.OK(t, err)
	announced := DecoderBytes(raw, &h, NoLimit)
	used := allocatedBy(func() { _, _, err = Inspect(raw, &anyRecord, NoLimit) })
	if err != nil || announced>>20 != 2 || used > 4<<20 {
		t.Errorf("%d bytes announced, %d allocated, %v", announced, used, err)
	}
}

// FuzzPortable requires that InspectPortable agrees with Inspect, unless it leaves the decision to Recompress.
func FuzzPortable(f *testing.F) {
	for _, form := range forms(f) {
		f.Add(uint8(form.codec), form.packed)
	}
	f.Fuzz(func(t *testing.T, codec uint8, packed []byte) {
		raw := packedBatch(Codec(codec%uint8(codecCount)), 1, packed)
		newest, bad, err := inspectPortable(raw)
		if errors.Is(err, ErrNotPortable) {
			return
		}
		wantNewest, wantBad, wantErr := Inspect(raw, &anyRecord, 4<<20)
		if (err == nil) != (wantErr == nil) || err == nil && (newest != wantNewest || len(bad) != len(wantBad)) {
			t.Fatalf("%d, %v, %v; Inspect says %d, %v, %v", newest, bad, err, wantNewest, wantBad, wantErr)
		}
	})
}
