package replicas

import (
	"bytes"
	"encoding/json"
	"testing"

	"millrace/engine/batch"
)

func TestADumpIsRead(t *testing.T) {
	b := batch.NewBuilder(3, 1)
	b.Append(0, []byte("a"), []byte("old"), nil)
	b.Append(0, []byte("b"), nil, nil)
	b.Append(0, []byte("a"), []byte("new"), nil)
	raw := b.Build()
	dump := func(raw []byte) *json.Decoder {
		var lines bytes.Buffer
		for _, l := range []line{{Kind: "log", Log: "t-0", End: 6}, {Kind: "batch", Raw: raw, Batch: Batch{Base: 3, Last: 5, Bytes: len(raw), Epoch: 1}}} {
			if err := json.NewEncoder(&lines).Encode(l); err != nil {
				t.Fatal(err)
			}
		}
		return json.NewDecoder(&lines)
	}
	read := func(raw []byte, add func(*Log, *line) error) *Log {
		d := &Directory{Logs: map[string]*Log{}}
		if err := d.parse(dump(raw), add); err != nil {
			t.Fatal(err)
		}
		return d.Logs["t-0"]
	}
	newest := read(raw, (*Log).compact).Newest
	if a, b := newest["a"], newest["b"]; len(newest) != 2 || a.Offset != 5 || a.Deleted || b.Offset != 4 || !b.Deleted {
		t.Errorf("%v", newest)
	}
	other := bytes.Clone(raw)
	other[0]++ // its checksum is still right
	x, y := read(raw, (*Log).add).Batches, read(other, (*Log).add).Batches
	if len(x) != 1 || len(y) != 1 || x[0] == y[0] {
		t.Errorf("a byte makes no difference: %v, %v", x, y)
	}
}
