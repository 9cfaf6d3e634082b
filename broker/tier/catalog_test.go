package tier

import (
	"bytes"
	"compress/gzip"
	"errors"
	"reflect"
	"testing"
)

// firstCatalog is a catalog of format 1, which every later version must read.
const firstCatalog = `{"version":1,"cluster_id":"c","next_producer_id":2000,"topics":[{"name":"t","id":"AQAAAAAAAAAAAAAAAAAAAA==","run":18446744073709551615,
"replicas":3,"configs":{"remote.storage.enable":"true"},"retention":{"retention.ms":"-1"},"leader_epoch":4,
"partitions":[{},{"start":1,"end":9,"begin":5,"epoch":3,"random":77}]}]}`

func compressed(t *testing.T, text []byte) []byte {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, err := z.Write(text)
	if err = errors.Join(err, z.Close()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestTheFirstFormatOfCatalogsIsRead(t *testing.T) {
	b := compressed(t, []byte(firstCatalog))
	want := &catalog{1, "c", 2000, []catalogTopic{{
		"t", append([]byte{1}, make([]byte, 15)...), 1<<64 - 1, 3,
		map[string]string{"remote.storage.enable": "true"},
		map[string]string{"retention.ms": "-1"},
		4,
		[]catalogPartition{{}, {1, 9, 5, 3, 77}},
	}}}
	if got, err := decodeCatalog(b); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := decodeCatalog(b[:len(b)-1]); err == nil {
		t.Error("a truncated catalog is accepted")
	}
}

func FuzzCatalog(f *testing.F) {
	f.Add([]byte(firstCatalog))
	f.Fuzz(func(t *testing.T, text []byte) {
		c, err := decodeCatalog(compressed(t, text))
		if err != nil {
			return
		}
		b, err := c.encode()
		if err != nil {
			t.Fatal(err)
		}
		if again, err := decodeCatalog(b); err != nil || !reflect.DeepEqual(again, c) {
			t.Errorf("%+v, %v; want %+v", again, err, c)
		}
	})
}
