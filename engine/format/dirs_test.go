package format

import (
	"errors"
	"reflect"
	"testing"
)

const goldenTable = `millrace data directories
{"format":1,"dirs":[{"id":"01000000000000000000000000000000","path":"/a","state":"in use","replicas":{"07000000000000000000000000000000":[0,2]}},` +
	`{"id":"02000000000000000000000000000000","path":"/b","state":"suspect","future":{"07000000000000000000000000000000":[2]}}]}
crc32c 4a36f712
`

func TestTableKeepsItsBytesAndNoticesEveryFlippedBit(t *testing.T) {
	want := &Table{Format: TableVersion, Dirs: []TableDir{
		{ID: ID{1}, Path: "/a", State: DirInUse, Replicas: map[ID][]int32{{7}: {0, 2}}},
		{ID: ID{2}, Path: "/b", State: DirSuspect, Future: map[ID][]int32{{7}: {2}}},
	}}
	b := want.Encode()
	if string(b) != goldenTable {
		t.Fatalf("the table is written as\n%s", b)
	}
	if got, err := DecodeTable(b); err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("read %+v, %v", got, err)
	}
	for bit := range 8 * len(b) {
		b[bit/8] ^= 1 << (bit % 8)
		if _, err := DecodeTable(b); !errors.Is(err, ErrBadTable) {
			t.Fatalf("bit %d: %v", bit, err)
		}
		b[bit/8] ^= 1 << (bit % 8)
	}
	want.Format++
	if _, err := DecodeTable(want.Encode()); !errors.Is(err, ErrLaterVersion) {
		t.Errorf("a later format: %v", err)
	}
}

func FuzzTable(f *testing.F) {
	body, _ := unseal(TableMagic, "table", []byte(goldenTable))
	f.Add(body)
	f.Fuzz(func(t *testing.T, body []byte) {
		table, err := DecodeTable(seal(TableMagic, body))
		if err != nil {
			return
		}
		if _, err := DecodeTable(table.Encode()); err != nil {
			t.Fatalf("an accepted table is refused when it was written again: %v", err)
		}
	})
}
