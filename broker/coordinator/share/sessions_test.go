package share

import (
	"slices"
	"testing"

	"millrace/broker/protocol/errcode"
)

func TestSessionsCountTheirRequests(t *testing.T) {
	a, b, c := Place{Partition: 1}, Place{Partition: 2}, Place{Partition: 3}
	s := NewSessions(SessionLimits{Sessions: 2, Places: 10, AllPlaces: 10})
	m := Member{"g", "m"}
	fetch := func(epoch int32, add, forget []Place, code int16, want ...Place) {
		t.Helper()
		round, c := s.Fetch(m, 7, epoch, add, forget)
		got := round.Places
		if c != code || !slices.Equal(got, want) {
			t.Errorf("epoch %d: %v and error code %d, want %v and %d", epoch, got, c, want, code)
		}
	}
	fetch(1, nil, nil, errcode.ShareSessionNotFound)
	fetch(0, []Place{a, b, a}, nil, errcode.None, a, b)
	fetch(2, nil, nil, errcode.InvalidShareSessionEpoch)
	fetch(1, []Place{c}, []Place{a}, errcode.None, b, c)
	if code := s.Acknowledge(m, 2); code != errcode.None {
		t.Error(code)
	}
	if code := s.Acknowledge(m, 0); code != errcode.InvalidShareSessionEpoch {
		t.Error(code)
	}
	fetch(3, nil, nil, errcode.None, b, c)
	fetch(0, []Place{a}, nil, errcode.None, a) // begins anew

	if _, code := s.Fetch(Member{"g", "n"}, 8, 0, nil, nil); code != errcode.None {
		t.Error(code)
	}
	if _, code := s.Fetch(Member{"g", "o"}, 8, 0, nil, nil); code != errcode.ShareSessionLimitReached {
		t.Error(code)
	}
	if got := s.Lost(m, 6); got != nil || s.Len() != 2 {
		t.Error("the end of an old connection ended a newer session")
	}
	if got := s.Lost(m, 7); !slices.Equal(got, []Place{a}) || s.Len() != 1 {
		t.Errorf("%v", got)
	}
}

func TestAGroupHasSessionsUntilTheLastOneEnds(t *testing.T) {
	s := NewSessions(SessionLimits{Sessions: 2})
	for _, id := range []string{"m", "n"} {
		s.Fetch(Member{"g", id}, 1, Opens, nil, nil)
	}
	if s.Close(Member{"g", "m"}); !s.Has("g") || s.Has("other") {
		t.Errorf("one session is left: %v", s.all)
	}
	if s.Lost(Member{"g", "n"}, 1); s.Has("g") {
		t.Errorf("no session is left: %v", s.all)
	}
}

func placesOf(from, to int32) (all []Place) {
	for i := from; i < to; i++ {
		all = append(all, Place{Partition: i})
	}
	return all
}

func TestASessionGoesOnAfterThePartitionThatWasServed(t *testing.T) {
	s, m := NewSessions(SessionLimits{Sessions: 1, Places: 1000, AllPlaces: 1000}), Member{"g", "m"}
	first, _ := s.Fetch(m, 1, Opens, placesOf(0, 1000), nil)
	epoch, again := int32(0), placesOf(3, 5)
	allocations := testing.AllocsPerRun(2000, func() {
		epoch++
		round, code := s.Fetch(m, 1, epoch, again, nil)
		if code != errcode.None || round.First != int(epoch-1)*5%1000 {
			t.Fatalf("request %d begins at %d, error code %d", epoch, round.First, code)
		}
		s.Served(m, round.First+4)
	})
	if allocations > 0 {
		t.Errorf("a request that changes nothing allocates %v times", allocations)
	}
	if s.Fetch(m, 1, epoch+1, nil, placesOf(0, 10)); !slices.Equal(first.Places, placesOf(0, 1000)) {
		t.Error("a later request has changed the partitions of an earlier one")
	}
}

func TestSessionsHaveLimitedPartitions(t *testing.T) {
	s := NewSessions(SessionLimits{Sessions: 5, Places: 10, AllPlaces: 15})
	fetch := func(id string, epoch int32, add, forget []Place, code int16, places int) {
		t.Helper()
		if round, c := s.Fetch(Member{"g", id}, 1, epoch, add, forget); c != code || len(round.Places) != places {
			t.Errorf("%s, epoch %d: error code %d and %d partitions, want %d and %d", id, epoch, c, len(round.Places), code, places)
		}
	}
	fetch("m", Opens, placesOf(0, 11), nil, errcode.ShareSessionLimitReached, 0)
	fetch("m", Opens, placesOf(0, 8), nil, errcode.None, 8)
	fetch("m", 1, placesOf(0, 11), nil, errcode.ShareSessionLimitReached, 0)
	fetch("m", 2, placesOf(0, 10), nil, errcode.None, 10)
	fetch("n", Opens, placesOf(0, 6), nil, errcode.ShareSessionLimitReached, 0)
	fetch("m", 3, nil, placesOf(0, 1), errcode.None, 9)
	fetch("n", Opens, placesOf(0, 6), nil, errcode.None, 6)
	s.Close(Member{"g", "m"})
	fetch("n", Opens, placesOf(0, 10), nil, errcode.None, 10)
}
