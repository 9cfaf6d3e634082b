package format

import (
	"encoding/hex"
	"testing"

	"millrace/engine/batch"
)

func testStub() (b, stub []byte, seed StubSeed) {
	builder := batch.NewBuilder(40, 3)
	builder.Append(1000, []byte("key"), make([]byte, 200), nil)
	b, stub, seed = builder.Build(), make([]byte, StubBytes), NewStubSeed(ID{1, 2}, 9)
	PutStub(stub, b, KeptPlace{File: 5, Pos: 8192}, seed)
	return b, stub, seed
}

func TestStubsStayAsTheyAre(t *testing.T) {
	b, stub, seed := testStub()
	const want = "00000000000000280000010500000003fdd0ccb0e800000000000000000000000003e800000000000003e8ffffffffffffffffffffffffffff0000000105000000000000000020000000000000a51de199"
	if got := hex.EncodeToString(stub); got != want {
		t.Errorf("the stub is %s", got)
	}
	item, err := ParseItem(stub, seed)
	if err != nil || item.Kept != (KeptPlace{5, 8192}) || item.Bytes() != StubBytes || item.Size() != len(b) || !item.Matches(b) {
		t.Errorf("%+v, %v", item, err)
	}
	for _, other := range []StubSeed{NewStubSeed(ID{1, 2}, 10), NewStubSeed(ID{1, 3}, 9)} {
		if _, err := ParseItem(stub, other); err == nil {
			t.Error("the stub of another log or directory is followed")
		}
	}
	for bit := range 8 * StubBytes {
		stub[bit/8] ^= 1 << (bit % 8)
		if _, err := ParseItem(stub, seed); err == nil {
			t.Errorf("bit %d is not checked", bit)
		}
		stub[bit/8] ^= 1 << (bit % 8)
	}
}

func TestMissingKeptFiles(t *testing.T) {
	numbers := KeptNumbers([]string{KeptFile(7), KeptFile(3), "4", KeptFile(4), KeptFile(5), "lost+found"})
	for r, want := range map[KeptRange]uint64{{}: 0, {First: 3, Last: 5}: 0, {First: 7, Last: 7}: 0, {First: 4, Last: 7}: 6, {First: 2, Last: 3}: 2, {First: 7, Last: 9}: 8} {
		if got := r.Missing(numbers); got != want {
			t.Errorf("%+v misses %d, want %d", r, got, want)
		}
	}
}

func FuzzItem(f *testing.F) {
	b, stub, seed := testStub()
	f.Add(b)
	f.Add(stub)
	f.Fuzz(func(t *testing.T, b []byte) {
		item, err := ParseItem(b, seed)
		if err == nil && (item.Bytes() < batch.HeaderSize || item.IsStub() && (len(b) < StubBytes || item.Size() > MaxCommitBytes)) {
			t.Errorf("%+v", item)
		}
	})
}
