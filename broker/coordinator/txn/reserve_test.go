package txn

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"millrace/broker/protocol/errcode"
)

// addEach adds partitions with a request each, and returns the bytes of the records for them.
func (w *world) addEach(id string, from identity, list []Partition) (bytes int) {
	w.t.Helper()
	begin := len(w.log)
	for _, p := range list {
		if code := w.ask(id, from, true, p).Codes[0]; code != errcode.None {
			w.t.Fatalf("%v: error %d", p, code)
		}
	}
	for _, r := range w.log[begin:] {
		bytes += len(r.Value)
	}
	return bytes
}

// shuffled returns all partitions of a topic.
func shuffled(topic string, n int) (list []Partition) {
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(n) {
		list = append(list, Partition{topic, int32(i)})
	}
	return list
}

func (w *world) recorded() []Partition {
	w.t.Helper()
	e, err := decodeValue(w.log[len(w.log)-1].Value)
	if err != nil {
		w.t.Fatal(err)
	}
	return e.partitions
}

func allocated(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

func TestAWideTransactionCostsInProportionToItsPartitions(t *testing.T) {
	cost := func(n int) (log, memory int) {
		w := newWorld(t)
		w.topics = map[string]int32{"t": int32(n)}
		p := w.producer("a")
		memory = allocated(func() {
			log = w.addEach("a", p, shuffled("t", n))
			w.end(5, "a", p, true)
			w.answer(w.markers()[0], errcode.NotCoordinator) // any error after which the marker is repeated
			w.pass(retryPause)
			w.writeMarkers()
		})
		w.wantState("a", CompleteCommit, identity{p.producerID, p.epoch + 1})
		return log, memory
	}
	log, memory := cost(500)
	if log10, memory10 := cost(5000); log10 > 12*log || memory10 > 15*memory {
		t.Errorf("ten times the partitions take %d bytes of log instead of %d, and %d of memory instead of %d", log10, log, memory10, memory)
	}
}

func TestTheRecordListsEveryAddedPartition(t *testing.T) {
	w := newWorld(t)
	w.topics = map[string]int32{"a": 150, "b": 150, "c": 1}
	p := w.producer("id")
	// Topic a has got more partitions than the coordinator knows.
	list := slices.Concat(shuffled("b", 150)[:100], shuffled("a", 160), shuffled("c", 1), shuffled("b", 150)[100:120])
	for i := range list {
		w.addEach("id", p, list[i:i+1])
		recorded := w.recorded()
		if j := slices.IndexFunc(list[:i+1], func(p Partition) bool { return !contains(recorded, p) }); j >= 0 {
			t.Fatalf("after %d partitions the record lacks %v", i+1, list[j])
		}
		if i+1 < reserveFrom && len(recorded) != i+1 {
			t.Fatalf("the record of %d partitions lists %d", i+1, len(recorded))
		}
	}
	if len(w.log) > len(list)/2 {
		t.Errorf("%d records for %d partitions", len(w.log), len(list))
	}
	if code := w.ask("id", p, false, shuffled("b", 150)[149]).Codes[0]; code != errcode.TransactionAbortable {
		t.Errorf("a partition that was not added is verified with code %d", code)
	}
	slices.SortFunc(list, comparePartitions)
	w.end(5, "id", p, true)
	if !slices.Equal(w.recorded(), list) || !slices.Equal(w.markers()[0].Partitions, list) {
		t.Error("the Prepare record and the markers are not those of the added partitions")
	}
}

func TestAReservationOutlivesItsCoordinatorAndARefusedStep(t *testing.T) {
	for _, failover := range []bool{false, true} {
		w := newWorld(t)
		w.topics = map[string]int32{"t": 200}
		p := w.producer("a")
		list := shuffled("t", 200)[:150]
		w.addEach("a", p, list)
		if failover {
			w.reload()
		}
		w.refuse = errcode.NotCoordinator
		w.ask("a", p, true, Partition{"other", 0})
		w.end(5, "a", p, true)
		w.refuse = 0
		w.end(5, "a", p, true)
		marked := w.markers()[0].Partitions
		if i := slices.IndexFunc(list, func(p Partition) bool { return !contains(marked, p) }); i >= 0 {
			t.Errorf("failover %t: %v gets no marker", failover, list[i])
		}
	}
}

func TestReservationsAtMostDoubleTheLog(t *testing.T) {
	list := shuffled("large", 5000)[:100]
	for i := range 200 {
		list = append(list, Partition{fmt.Sprint("small", i), 0})
	}
	bytes := func(topics map[string]int32) int {
		w := newWorld(t)
		w.topics = topics
		return w.addEach("a", w.producer("a"), list)
	}
	if without, with := bytes(nil), bytes(map[string]int32{"large": 5000}); with > 2*without {
		t.Errorf("%d bytes with reservations, %d without", with, without)
	}
}
