package object

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"io"
	"os"
	"reflect"
	"testing"

	"millrace/broker/tier/store"
	"millrace/broker/tier/store/simstore"
	"millrace/engine/batch"
	"millrace/engine/index"
)

var (
	record    = flag.Bool("record", false, "write the golden object")
	partition = Partition{Topic: [16]byte{1, 2, 3}, Run: 0xabc, Index: 7}
)

func oneRecord(offset int64, epoch int32) []byte {
	b := batch.NewBuilder(offset, epoch)
	b.Append(1000+offset, nil, []byte("value"), nil)
	return b.Build()
}

// chain uploads n objects of three batches each, with pages of four objects, and returns the last one.
func chain(t testing.TB, s store.Store, n int) (*Upload, []byte) {
	t.Helper()
	var previous Manifest
	for begin := int64(0); ; begin += 3 {
		key := Key{partition, Name{Begin: begin, Epoch: 2, Random: uint64(begin) * 0x0101010101}}
		b := NewBuilder(key, Options{MD5: true, ChunkBytes: 150, PageObjects: 4})
		var data []byte
		for offset := begin; offset < begin+3; offset++ {
			if _, err := b.Add(oneRecord(offset, 2)); err != nil {
				t.Fatal(err)
			}
			data = append(data, oneRecord(offset, 2)...)
		}
		aborted := []index.AbortedTxn{{ProducerID: 9, FirstOffset: begin, LastOffset: begin + 5, LastStableOffset: begin + 6}}
		u, err := b.Finish(Trailer{LastEpoch: 2, Aborted: aborted, Seed: []byte("seed"), Previous: previous})
		if err != nil {
			t.Fatal(err)
		}
		err = s.Put(context.Background(), key.String(), u.Body(func() io.Reader { return bytes.NewReader(data) }))
		if err := errors.Join(err, u.Confirm(context.Background(), s)); err != nil {
			t.Fatal(err)
		}
		if previous, n = u.Index.Manifest, n-1; n == 0 {
			return u, data
		}
	}
}

func TestGoldenObject(t *testing.T) {
	const path = "testdata/version-1.object"
	s := simstore.New(1)
	u, _ := chain(t, s, 6)
	const key = "01020300000000000000000000000000.0000000000000abc/7/00000000000000000015-2-0000000f0f0f0f0f"
	if *record {
		if err := os.WriteFile(path, s.Peek(key), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if golden, err := os.ReadFile(path); err != nil || !bytes.Equal(golden, s.Peek(key)) {
		t.Fatalf("the key or the bytes of version 1 have changed: %v", err)
	}
	ix, err := ReadIndex(t.Context(), s, u.Index.Key)
	if err != nil || !reflect.DeepEqual(ix, u.Index) {
		t.Fatalf("read %+v, %v; wrote %+v", ix, err, u.Index)
	}
	if seed, err := ix.ReadSeed(t.Context(), s); string(seed) != "seed" {
		t.Errorf("seed %q, %v", seed, err)
	}
}

func TestEveryDamagedByteIsFound(t *testing.T) {
	s := simstore.New(1)
	u, _ := chain(t, s, 6)
	key := u.Index.Key
	verify := func() error {
		ix, err := ReadIndex(t.Context(), s, key)
		if err != nil {
			return err
		}
		return ix.Verify(t.Context(), s)
	}
	whole := s.Peek(key.String())
	for pos := range whole {
		s.Damage(key.String(), pos)
		if err := verify(); !errors.Is(err, ErrDamaged) {
			t.Fatalf("byte %d: %v", pos, err)
		}
		s.Damage(key.String(), pos)
	}
	for name, content := range map[string][]byte{"empty": {}, "no start": whole[1:], "no end": whole[:len(whole)-1], "another object": s.Peek(s.Keys()[0])} {
		if err := errors.Join(s.Put(t.Context(), key.String(), store.Bytes(content)), verify()); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if s.Remove(key.String()); !errors.Is(verify(), ErrDamaged) {
		t.Error("a missing object is not damaged")
	}
	if s.SetFaults(simstore.Faults{Down: true}); errors.Is(verify(), ErrDamaged) {
		t.Error("an outage counts as damage")
	}
}

func TestFindReadsAtMostTwoManifests(t *testing.T) {
	s := simstore.New(1)
	u, _ := chain(t, s, 41)
	for offset := range int64(41 * 3) {
		before := s.Calls().Get
		e, ok, err := Find(t.Context(), s, u.Index.Key, offset)
		if gets := s.Calls().Get - before; !ok || e.Begin != offset/3*3 || gets > 2 {
			t.Fatalf("offset %d: %+v, %v after %d reads", offset, e, err, gets)
		}
	}
	next := int64(9)
	err := Walk(t.Context(), s, u.Index.Key, 10, func(e Entry) bool {
		if e.Begin == next {
			next = e.End
		}
		return true
	})
	if err != nil || next != 41*3 {
		t.Errorf("the walk came to %d: %v", next, err)
	}
}

func TestBuilderRefusesWhatDoesNotFollow(t *testing.T) {
	u, _ := chain(t, simstore.New(1), 1)
	b := NewBuilder(Key{partition, Name{Begin: 5}}, Options{})
	if _, err := b.Add(oneRecord(6, 3)); err != nil {
		t.Fatal(err)
	}
	rotten := oneRecord(7, 3)
	rotten[len(rotten)-2]++
	for i, data := range [][]byte{oneRecord(6, 3), oneRecord(7, 2), rotten} {
		if _, err := b.Add(data); err == nil {
			t.Errorf("batch %d was added", i)
		}
	}
	if _, err := b.Finish(Trailer{Previous: u.Index.Manifest}); err == nil {
		t.Error("a manifest has a gap")
	}
	if u, err := b.Finish(Trailer{Previous: u.Index.Manifest, Start: 5}); err != nil || u.Index.Manifest.Begin() != 5 {
		t.Errorf("objects below the start remain: %v", err)
	}
}

func TestBatchesThatChangeBetweenThePassesAreNotStored(t *testing.T) {
	u, data := chain(t, simstore.New(1), 1)
	s := simstore.New(1)
	for _, changed := range [][]byte{data[:len(data)-1], append([]byte{1}, data[1:]...)} {
		err := s.Put(t.Context(), "k", u.Body(func() io.Reader { return bytes.NewReader(changed) }))
		if !errors.Is(err, ErrChanged) || len(s.Keys()) != 0 {
			t.Errorf("%v, keys %q", err, s.Keys())
		}
	}
}

func FuzzParseKey(f *testing.F) {
	key := Key{partition, Name{Begin: 12, Epoch: 3, Random: 1 << 63}}
	if got, ok := ParseKey(key.String()); !ok || got != key {
		f.Fatalf("%+v", got)
	}
	f.Add(key.String())
	f.Add("marks/1")
	f.Fuzz(func(t *testing.T, s string) {
		if k, ok := ParseKey(s); ok && k.String() != s {
			t.Fatalf("%q is read as %s", s, k)
		}
	})
}

// FuzzIndex gives the sections valid checksums, so that their decoders are reached.
func FuzzIndex(f *testing.F) {
	u, data := chain(f, simstore.New(1), 6)
	key := u.Index.Key
	f.Add(data, u.Index.encodeAborted(), u.Index.encodeChunks(), u.Index.encodeManifest())
	f.Fuzz(func(t *testing.T, data, aborted, chunks, manifest []byte) {
		var foot []byte
		for _, s := range [][]byte{nil, aborted, chunks, manifest} {
			foot = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(foot, uint32(len(s))), checksum(s))
		}
		foot = binary.LittleEndian.AppendUint32(foot, version)
		foot = binary.LittleEndian.AppendUint32(foot, checksum(foot))
		s := simstore.New(1)
		_ = s.Put(t.Context(), key.String(), store.Bytes(bytes.Join([][]byte{data, aborted, chunks, manifest, foot, []byte(magic)}, nil)))
		ix, err := ReadIndex(t.Context(), s, key)
		if err == nil {
			err = errors.Join(ix.Verify(t.Context(), s), Walk(t.Context(), s, key, 0, func(Entry) bool { return true }))
		}
		if err != nil && !errors.Is(err, ErrDamaged) {
			t.Fatal(err)
		}
	})
}
