package testrecords

import "testing"

func TestIDsCarryProducerAndNumber(t *testing.T) {
	for _, producer := range []int{0, 1, 1000} {
		i := New(producer, 1<<39+5)
		if i.Producer() != producer || i.Number() != 1<<39+5 {
			t.Errorf("%v", i)
		}
		v := make([]byte, 40)
		Put(v, i)
		if got, err := Parse(v); err != nil || got != i {
			t.Errorf("%v, %v", got, err)
		}
		v[39] ^= 1
		if _, err := Parse(v); err == nil {
			t.Error("a changed byte is not seen")
		}
	}
}
