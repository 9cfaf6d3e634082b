package tier

import (
	"testing"

	"millrace/broker/tier/object"
	"millrace/broker/tier/store/simstore"
	"millrace/raft"
)

// restoredFrom returns the pointer that a restore finds if its catalog has newest.
func restoredFrom(t *testing.T, s *simstore.Store, newest *object.Index) raft.TierPointer {
	t.Helper()
	name := newest.Key.Name
	p, err := (&Operator{Store: s}).readPartition(t.Context(), object.Partition{}, catalogPartition{0, newest.Entry().End, name.Begin, name.Epoch, name.Random})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestARestoreFindsTheNewerObjectsWithoutSomeOlderOnes(t *testing.T) {
	for name, c := range map[string]struct {
		gone       []int
		start, end int64
	}{
		"some have expired":             {[]int{0, 1}, 4, 28},
		"all of the catalog have":       {[]int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10}, 22, 28},
		"one is lost":                   {[]int{5}, 0, 28},
		"the holder of a page is lost":  {[]int{7}, 0, 28},
		"an upload was still under way": {[]int{12}, 0, 24},
	} {
		s := simstore.New(1)
		chain := putChain(t, s, 1, nil, make([]int64, 14)...)
		for _, i := range c.gone {
			s.Remove(chain[i].Key.String())
		}
		if p := restoredFrom(t, s, chain[9]); p.Start != c.start || p.End != c.end {
			t.Errorf("%s: offsets %d to %d", name, p.Start, p.End)
		}
	}
}

func TestARestoreIgnoresTheOrphansOfADeposedLeader(t *testing.T) {
	s := simstore.New(1)
	common := putChain(t, s, 5, nil, 1)[0]
	putChain(t, s, 5, common, 2, 3, 4)
	committed := putChain(t, s, 6, common, 2)[0]
	if p := restoredFrom(t, s, committed); object.Name(p.Newest) != committed.Key.Name {
		t.Errorf("%+v", p)
	}
}

func TestAFailedFirstUploadCostsNoLocalRecords(t *testing.T) {
	s := simstore.New(1)
	s.Remove(putChain(t, s, 1, nil, 1, 2)[0].Key.String())
	p, err := bestChain(t.Context(), s, object.Partition{}, raft.TierPointer{}, 0, 0, func(*object.Index) (bool, error) { return true, nil })
	if err != nil || p != (raft.TierPointer{}) {
		t.Errorf("%+v, %v", p, err)
	}
}
