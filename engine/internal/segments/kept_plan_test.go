package segments

import (
	"errors"
	"fmt"
	"math"
	"os"
	"sync"
	"testing"

	"millrace/engine/disk"
	"millrace/internal/testkit/must"
)

// countedFile notes the size of each read.
type countedFile struct {
	disk.File
	reads *[]int
}

func (f countedFile) ReadAt(p []byte, pos int64) (int, error) {
	*f.reads = append(*f.reads, len(p))
	return f.File.ReadAt(p, pos)
}

// countingRig is a rig without a queue, which notes the reads of its kept files.
func countingRig(t *testing.T, lists int, memory *ReadMemory) (*rig, *[]int) {
	reads := new([]int)
	return newRig(t, lists, func(o *Options) {
		open := o.OpenDirect
		o.Memory, o.NewReadQueue = memory, nil
		o.OpenDirect = func(path string, flag int) (disk.File, error) {
			f, err := open(path, flag)
			if err != nil || flag != os.O_RDONLY {
				return f, err
			}
			return countedFile{f, reads}, nil
		}
	}), reads
}

func sum(list []int) (n int) {
	for _, x := range list {
		n += x
	}
	return n
}

// consumer reads some lists of a rig as fetches do.
type consumer struct {
	*rig
	turns   []int // the lists; those that got nothing come first
	offsets map[int]int64
}

func (r *rig) consumer(lists ...int) *consumer {
	return &consumer{r, lists, make(map[int]int64)}
}

// fetch plans and checks one response, and returns the number of its batches.
func (c *consumer) fetch(bytes int) (batches int) {
	var reads []Wanted
	for _, list := range c.turns {
		reads = append(reads, Wanted{List: c.lists[list], Offset: c.offsets[list], UpTo: int64(len(c.want[list])), MaxBytes: 1 << 20})
	}
	defer c.kept.Load(reads, bytes, bytes).Release()
	var waiting, served []int
	for i, list := range c.turns {
		w := &reads[i]
		if w.Offset >= w.UpTo {
			waiting = append(waiting, list)
			continue
		}
		spans, found, err := w.List.Read(&Request{Offset: w.Offset, UpTo: w.UpTo, MaxBytes: w.MaxBytes, MayBlock: true, Planned: true, Verified: true}, math.MaxInt64, nil)
		must.OK(c.t, err)
		n := int(found.NextOffset - w.Offset)
		c.wantBatches(spans, list, w.Offset, n)
		c.offsets[list], batches, served = found.NextOffset, batches+n, append(served, list)
	}
	c.turns = append(waiting, served...)
	return batches
}

func (c *consumer) readAll(bytes int) (batches int) {
	for n := c.fetch(bytes); n > 0; n = c.fetch(bytes) {
		batches += n
	}
	return batches
}

func upTo(n, step int) (lists []int) {
	for i := 0; i < n; i += step {
		lists = append(lists, i)
	}
	return lists
}

func TestAPlanReadsEachByteOnceInFewRequests(t *testing.T) {
	const lists, batches, size = 20, 600, 16 << 10
	for name, c := range map[string]struct{ step, requests, percent int }{
		"all logs":         {1, 30, 103},
		"every second log": {2, 30, 103}, // the gaps are read
		"every fifth log":  {5, 120, 26}, // they are not
	} {
		t.Run(name, func(t *testing.T) {
			r, reads := countingRig(t, lists, newMemory(3*slabBytesMax, 0, nil))
			r.keep(batches/2, size)
			r.keep(batches/2, size)
			if got := r.consumer(upTo(lists, c.step)...).readAll(1 << 20); got != batches/c.step {
				t.Errorf("the consumer has got %d batches", got)
			}
			if len(*reads) > c.requests || sum(*reads) > batches*size*c.percent/100 {
				t.Errorf("%d requests have read %d bytes", len(*reads), sum(*reads))
			}
		})
	}
}

func TestTheNextStretchIsReadAhead(t *testing.T) {
	r, reads := countingRig(t, 4, newMemory(slabBytesMax, 0, nil))
	r.keep(200, 16<<10)
	if r.consumer(0, 1, 2, 3).fetch(1 << 20); sum(*reads) < 2<<20 || sum(*reads) > 5<<19 {
		t.Errorf("a fetch of 1 MiB has read %d bytes", sum(*reads))
	}
}

func TestAnOldBacklogDoesNotStallALogWithNewerRecords(t *testing.T) {
	r, _ := countingRig(t, 4, newMemory(4*slabBytesMax, 0, nil))
	for range 5 {
		r.keep(80, 16<<10)
	}
	for from, want := range map[int64]int64{40: 1, 80: 9} { // in the third file, and in the fifth
		c := r.consumer(3, 0, 1, 2)
		c.offsets[3] = from
		if c.fetch(512 << 10); c.offsets[3] != from+want || c.offsets[0] == 0 {
			t.Errorf("from %d the offsets have come to %v", from, c.offsets)
		}
	}
}

func TestLogsThatHaveDriftedApartMeetAgain(t *testing.T) {
	r, _ := countingRig(t, 4, newMemory(4*slabBytesMax, 0, nil))
	r.keep(600, 16<<10)
	c := r.consumer(0, 1, 2, 3)
	c.offsets[2], c.offsets[3] = 10, 20
	for range 12 {
		c.fetch(512 << 10)
	}
	if apart := c.offsets[3] - c.offsets[0]; apart > 2 || apart < -2 {
		t.Errorf("the offsets are %v", c.offsets)
	}
}

func TestReadersShareWhatWasRead(t *testing.T) {
	r, reads := countingRig(t, 4, newMemory(2*slabBytesMax, 0, nil))
	r.keep(200, 16<<10)
	r.consumer(0, 2).readAll(1 << 20)
	before := sum(*reads)
	// The first consumer has not asked for these, but they lie in its gaps.
	if got := r.consumer(0, 1, 2, 3).readAll(1 << 20); got != 200 || sum(*reads)-before > before/10 {
		t.Errorf("%d batches have taken %d bytes after %d", got, sum(*reads)-before, before)
	}
}

func TestConsumersGetTheirBatchesThroughEachQueue(t *testing.T) {
	for _, mode := range []disk.Mode{disk.ModeAuto, disk.ModePwrite} {
		for _, slabs := range []int64{0, 1, 4} {
			t.Run(fmt.Sprint(mode, ", slabs: ", slabs), func(t *testing.T) {
				memory := newMemory(slabs*slabBytesMax, 0, nil)
				r := newRig(t, 6, func(o *Options) {
					o.Memory, o.OpenFilesMax = memory, 2
					o.NewReadQueue = func(depth int) (*disk.ReadQueue, error) { return disk.NewReadQueue(mode, depth) }
				})
				for _, size := range []int{9 << 10, 70 << 10, 300 << 10} {
					r.keep(24, size)
				}
				var consumers sync.WaitGroup
				for _, lists := range [][]int{upTo(6, 1), upTo(6, 1), upTo(6, 2), {1}, {5}} {
					consumers.Go(func() {
						if got := r.consumer(lists...).readAll(1 << 20); got != 12*len(lists) {
							t.Errorf("the consumer of %v has got %d batches", lists, got)
						}
					})
				}
				consumers.Wait()
				if r.store.Close(); memory.pinned.Load() != 0 || memory.ahead != 0 || len(memory.slabs) != 0 || len(memory.files) != 0 {
					t.Errorf("%d bytes stay in use, %d ahead, %d slabs and %d files", memory.pinned.Load(), memory.ahead, len(memory.slabs), len(memory.files))
				}
			})
		}
	}
}

func TestABatchThatExceedsASlabIsRead(t *testing.T) {
	r := newRig(t, 1, func(o *Options) { o.Memory = newMemory(slabBytesMax, 0, nil) })
	r.keep(2, slabBytesMax+1)
	spans, _, err := r.lists[0].Read(&Request{Offset: 1, UpTo: 2, MaxBytes: 1, MinOne: true, MayBlock: true, Verified: true}, math.MaxInt64, nil)
	must.OK(t, err)
	r.wantBatches(spans, 0, 1, 1)
}

func TestSlowConsumersLeaveMemoryToOthers(t *testing.T) {
	memory := newMemory(4*slabBytesMax, 0, nil)
	r, _ := countingRig(t, 1, memory)
	r.keep(100, 250<<10)
	var held [][]Span
	lent := make(map[Releaser]bool)
	for i := range 1000 {
		spans, _ := r.read(0, int64(i%100), 256<<10)
		if held = append(held, spans); spans[0].Budgeted {
			lent[spans[0].Owner] = true
		} else { // the connection copies it, or is closed
			r.wantBatches(spans, 0, int64(i%100), 1)
			held[i] = nil
		}
	}
	if len(lent) != 3 || len(memory.slabs) != 4 || memory.Room() > slabBytesMax/roomShare {
		t.Errorf("they hold %d of %d slabs, and the next fetch may read %d bytes", len(lent), len(memory.slabs), memory.Room())
	}
	for i, spans := range held {
		if spans != nil {
			r.wantBatches(spans, 0, int64(i%100), 1)
		}
	}
}

func TestAFetchWithoutSlabsTakesLittleOfTheHeap(t *testing.T) {
	r, reads := countingRig(t, 4, newMemory(0, 0, nil))
	r.keep(200, 16<<10)
	c := r.consumer(0, 1, 2, 3)
	first := c.fetch(2 << 20)
	if first == 0 || sum(*reads) > heapMax+2*disk.Alignment {
		t.Errorf("%d batches have taken %d bytes", first, sum(*reads))
	}
	if rest := c.readAll(2 << 20); first+rest != 200 {
		t.Errorf("the consumer has got %d batches", first+rest)
	}
}

func TestTheMemoryFollowsTheReadsAndTheMachine(t *testing.T) {
	spare := int64(1 << 30)
	memory := newMemory(slabBytesMax, 2*slabBytesMax, func() int64 { return spare })
	r, reads := countingRig(t, 1, memory)
	r.keep(40, 250<<10)
	tend := func() {
		memory.growth.credit = 0
		memory.adjust()
	}
	memory.growth.tending = true // no timer runs
	for i := 0; i < 10 && (i == 0 || len(*reads) > 0); i++ {
		*reads = nil
		r.consumer(0).readAll(1 << 20)
		tend()
	}
	if len(*reads) > 0 || len(memory.slabs) != 3 {
		t.Fatalf("with %d slabs the last pass has needed %d requests", len(memory.slabs), len(*reads))
	}
	spare = spareMin - slabBytesMax
	if tend(); len(memory.slabs) != 2 {
		t.Errorf("%d slabs stay although the machine lacks one", len(memory.slabs))
	}
	spare = 1 << 30
	for range slabKept/tendPeriod + 1 {
		tend()
	}
	if len(memory.slabs) != 0 || len(memory.files) != 0 {
		t.Errorf("%d idle slabs stay", len(memory.slabs))
	}
}

func TestTheMemoryGrowsWhileAHangingDiskHoldsAllOfIt(t *testing.T) {
	memory := newMemory(slabBytesMax, 2*slabBytesMax, func() int64 { return 1 << 30 })
	memory.growth.tending = true // no timer runs
	asked, responds := make(chan struct{}), make(chan struct{})
	noteAsked := sync.OnceFunc(func() { close(asked) })
	hanging := newRig(t, 1, func(o *Options) {
		open := o.OpenDirect
		o.Memory, o.OpenDirect = memory, func(path string, flag int) (disk.File, error) {
			if flag == os.O_RDONLY {
				noteAsked()
				<-responds
			}
			return open(path, flag)
		}
	})
	healthy, _ := countingRig(t, 1, memory)
	hanging.keep(20, 250<<10)
	healthy.keep(8, 250<<10)
	var stuck sync.WaitGroup
	defer stuck.Wait()
	defer close(responds)
	stuck.Go(func() {
		hanging.kept.Load([]Wanted{{List: hanging.lists[0], UpTo: 20, MaxBytes: slabBytesMax}}, slabBytesMax, slabBytesMax).Release()
	})
	<-asked

	c := healthy.consumer(0)
	if got := c.fetch(1 << 20); got != 1 {
		t.Fatalf("a fetch has got %d batches, so the hanging disk does not hold all slabs", got)
	}
	memory.adjust()
	if got := c.fetch(1 << 20); got != 4 {
		t.Errorf("with %d slabs a fetch of the healthy disk has got %d batches, want 4", len(memory.slabs), got)
	}
}

func TestRefusedReadsLeaveAHangingDiskAndItsMemory(t *testing.T) {
	memory := newMemory(4*slabBytesMax, 0, nil)
	asked, responds := make(chan struct{}), make(chan struct{})
	noteAsked := sync.OnceFunc(func() { close(asked) })
	r := newRig(t, 1, func(o *Options) {
		open := o.OpenDirect
		o.Memory, o.OpenDirect = memory, func(path string, flag int) (disk.File, error) {
			if flag == os.O_RDONLY {
				noteAsked()
				<-responds
			}
			return open(path, flag)
		}
	})
	r.keep(48, 250<<10)
	var waiting sync.WaitGroup
	waiting.Go(func() {
		r.kept.Load([]Wanted{{List: r.lists[0], UpTo: 48, MaxBytes: 3 * slabBytesMax}}, 3*slabBytesMax, 0).Release()
	})
	<-asked
	offline := errors.New("offline")
	r.store.Refuse(offline)
	waiting.Wait()
	if _, _, err := r.lists[0].Read(&Request{Offset: 40, UpTo: 48, MaxBytes: 1 << 20, MayBlock: true}, math.MaxInt64, nil); err != offline {
		t.Errorf("a later read has ended with %v", err)
	}
	if pinned := memory.pinned.Load(); pinned != slabBytesMax {
		t.Errorf("%d bytes are held, want the slab of the one request that has begun", pinned)
	}
	close(responds)
	r.store.Refuse(nil)
	if got := r.consumer(0).fetch(1 << 20); got != 4 {
		t.Errorf("a fetch has got %d batches after the disk is back, want 4", got)
	}
}

func TestAListingPassesBatchesBetweenStubsButNoLongRunOfThem(t *testing.T) {
	r := newRig(t, 1, nil)
	own := func(batches int) {
		for range batches {
			r.append(0, Batch{Bytes: r.next(0, ownBytesMax/4)})
		}
	}
	for range 10 {
		r.keep(1, 64<<10)
		own(2)
	}
	own(4)
	r.keep(1, 64<<10)
	for bytes, want := range map[int]int{4 << 20: 10, 3 * (96 << 10): 3} {
		w := Wanted{List: r.lists[0], UpTo: math.MaxInt64, MaxBytes: 1 << 20}
		if w.list(bytes); len(w.stubs) != want {
			t.Errorf("a listing of %d bytes has %d stubs, want %d", bytes, len(w.stubs), want)
		}
	}
}
