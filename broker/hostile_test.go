package broker_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"reflect"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/protocol/wire/requesttest"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"
	"millrace/internal/testkit/testseed"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

// needsMemoryFigures skips where memory cannot be compared, and where so many
// descriptors may not be opened.
func needsMemoryFigures(t testing.TB, files uint64) {
	t.Helper()
	if testing.Short() || raceEnabled {
		t.Skip("memory is measured without -short and -race only")
	}
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if limit.Cur < files {
		limit.Cur = min(files, limit.Max)
		_ = unix.Setrlimit(unix.RLIMIT_NOFILE, &limit)
	}
	if limit.Cur < files {
		t.Skipf("SKIPPED: %d descriptors are needed, the limit is %d", files, limit.Max)
	}
}

// residentBytes is the memory of this process: the broker and its clients.
func residentBytes(t testing.TB) int64 {
	t.Helper()
	runtime.GC()
	debug.FreeOSMemory()
	b, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		t.Fatal(err)
	}
	pages, err := strconv.ParseInt(strings.Fields(string(b))[1], 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return pages * int64(os.Getpagesize())
}

// crowd connects n raw sockets; each costs this process a descriptor.
func crowd(t testing.TB, b *testcluster.Broker, n int) []int {
	t.Helper()
	sa := &unix.SockaddrInet4{Port: b.Addr().(*net.TCPAddr).Port, Addr: [4]byte{127, 0, 0, 1}}
	fds := make([]int, 0, n)
	t.Cleanup(func() {
		for _, fd := range fds {
			_ = unix.Close(fd)
		}
	})
	for range n {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			t.Fatal(err)
		}
		fds = append(fds, fd)
		if err := unix.Connect(fd, sa); err != nil {
			t.Fatal(err)
		}
		if err := unix.SetNonblock(fd, true); err != nil {
			t.Fatal(err)
		}
	}
	return fds
}

// roundTrips produces and consumes beside whatever else goes on, and tells how
// long the slowest record took: no longer than a client waits.
func roundTrips(t testing.TB, p, c *kgo.Client, n int) (worst time.Duration) {
	t.Helper()
	for i := range n {
		start := time.Now()
		want := fmt.Sprintf("%d-%d", start.UnixNano(), i)
		if err := p.ProduceSync(testcluster.Context(t), kgo.StringRecord(want)).FirstErr(); err != nil {
			t.Fatal(err)
		}
		for seen := false; !seen; {
			f := c.PollFetches(testcluster.Context(t))
			if err := f.Err(); err != nil {
				t.Fatal(err)
			}
			f.EachRecord(func(r *kgo.Record) { seen = seen || string(r.Value) == want })
		}
		worst = max(worst, time.Since(start))
	}
	if worst > testcluster.ClientPatience {
		t.Errorf("a record took %v", worst)
	}
	return worst
}

// growsLittle looks at this process while other clients produce and consume. between is what the attack does meanwhile.
func growsLittle(t testing.TB, p, c *kgo.Client, before, limit int64, between func()) {
	t.Helper()
	var peak int64
	var worst time.Duration
	for range 6 {
		between()
		worst = max(worst, roundTrips(t, p, c, 5))
		peak = max(peak, residentBytes(t))
	}
	t.Logf("grew by %d MB; slowest record of another client %v", (peak-before)/1e6, worst)
	if peak-before > limit {
		t.Errorf("grew by %d bytes", peak-before)
	}
}

// honest is a producer and a consumer that have worked once.
func honest(t testing.TB, b *testcluster.Broker) (p, c *kgo.Client) {
	t.Helper()
	p, c = testcluster.Client(t, b, kgo.DefaultProduceTopic("honest"), kgo.ProducerLinger(0)), testcluster.Client(t, b, kgo.ConsumeTopics("honest"))
	roundTrips(t, p, c, 20)
	return p, c
}

// The attack that stops Apache Kafka 4.3.1 with its default heap takes 40 such
// connections.
func TestThreeThousandThatAnnounce100MBLeaveOthersServed(t *testing.T) {
	const attackers = 3000
	needsMemoryFigures(t, 2*attackers+300)
	for name, sends := range map[string]int{"and send nothing": 0, "and send a little": 3000, "and send what they can": 1 << 30} {
		t.Run(name, func(t *testing.T) {
			b, _ := testcluster.StartBroker(t, t.TempDir())
			p, c := honest(t, b)
			before := residentBytes(t)
			fds := crowd(t, b, attackers)
			// A Produce header, so that nothing but the size is odd.
			head := binary.BigEndian.AppendUint32(nil, 100<<20-1)
			head = append(head, 0, 0, 0, 9, 0, 0, 0, 1, 0xff, 0xff, 0)
			for _, fd := range fds {
				_, _ = unix.Write(fd, head)
			}
			junk := make([]byte, 64<<10)
			sent := make([]int, len(fds))
			growsLittle(t, p, c, before, 100e6, func() {
				for i, fd := range fds {
					if n := min(sends-sent[i], len(junk)); n > 0 {
						if k, err := unix.Write(fd, junk[:n]); err == nil {
							sent[i] += k
						}
					}
				}
			})
		})
	}
}

func TestFiveThousandIdleConnectionsCostKilobytes(t *testing.T) {
	const n = 5000
	needsMemoryFigures(t, 2*n+300)
	b, _ := testcluster.StartBroker(t, t.TempDir())
	p, c := honest(t, b)
	before := residentBytes(t)
	fds := crowd(t, b, n)
	hello := testcluster.Framed(kmsg.NewPtrApiVersionsRequest(), 1)
	for _, fd := range fds {
		if _, err := unix.Write(fd, hello); err != nil {
			t.Fatal(err)
		}
	}
	eventually.True(t, "all connections are served", func() bool { return b.Requests[18].Load() >= n })
	each := (residentBytes(t) - before) / n
	worst := roundTrips(t, p, c, 20)
	t.Logf("%d bytes each; slowest record of another client %v", each, worst)
	if each > 6<<10 {
		t.Errorf("an idle connection costs %d bytes", each)
	}
}

func TestFramesOfImpossibleSizeCloseTheirConnection(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	for _, size := range []int32{-1, math.MinInt32, math.MaxInt32, 100<<20 + 1, 0, 1, 7} {
		c := testcluster.Dial(t, b)
		_, _ = c.Write(append(binary.BigEndian.AppendUint32(nil, uint32(size)), make([]byte, max(0, min(size, 64)))...))
		if _, _, err := c.Receive(testcluster.ClientPatience); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("size %d: %v", size, err)
		}
	}
	honest(t, b)
}

// A frame that arrives byte by byte is a frame.
func TestDribbledRequestIsAnswered(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Dial(t, b)
	for _, x := range testcluster.Framed(kmsg.NewPtrApiVersionsRequest(), 77) {
		_, _ = c.Write([]byte{x})
		time.Sleep(100 * time.Microsecond)
	}
	if corr, _, err := c.Receive(testcluster.ClientPatience); corr != 77 || err != nil {
		t.Errorf("answer %d, %v", corr, err)
	}
}

// Readers that ask for much and take nothing neither hold memory nor hold up
// others.
func TestSlowReadersCostBoundedMemory(t *testing.T) {
	const readers, asks = 100, 40
	needsMemoryFigures(t, 1000)
	b, _ := testcluster.StartBroker(t, t.TempDir())
	p, c := honest(t, b)
	bulk(t, b, "bulk", 40, 500_000)
	ask := testcluster.FetchRequest(11, "bulk", 0)
	ask.MaxWaitMillis, ask.MaxBytes, ask.Topics[0].Partitions[0].PartitionMaxBytes = 100, 50<<20, 50<<20
	before := residentBytes(t)
	fds := crowd(t, b, readers)
	for i := range asks {
		for _, fd := range fds {
			_, _ = unix.Write(fd, testcluster.Framed(ask, int32(i)))
		}
	}
	growsLittle(t, p, c, before, 150e6, func() {})
}

// Requests of every kind that are sent at once are answered in their order,
// those with acks=0 not at all.
func TestPipelinedThousandsAreAnsweredInOrder(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	honest(t, b)
	c := testcluster.Dial(t, b)
	const n = 6000
	var out []byte
	var want []int32
	for i := range int32(n) {
		var req kmsg.Request
		switch i % 6 {
		case 0:
			req = kmsg.NewPtrApiVersionsRequest()
		case 1:
			r := kmsg.NewPtrMetadataRequest()
			r.Version = 9
			req = r
		case 2:
			r := kmsg.NewPtrListOffsetsRequest()
			r.Version = 5
			req = r
		case 3:
			r := kmsg.NewPtrFetchRequest()
			r.Version, r.MaxWaitMillis, r.MinBytes = 11, 1, 1
			req = r
		case 4:
			r := kmsg.NewPtrProduceRequest()
			r.Version = 9
			if r.Acks = 0; i%12 == 4 {
				r.Acks = -1
			}
			req = r
		case 5:
			r := kmsg.NewPtrFindCoordinatorRequest()
			r.Version, r.CoordinatorKey = 2, "g"
			req = r
		}
		if p, ok := req.(*kmsg.ProduceRequest); !ok || p.Acks != 0 {
			want = append(want, i)
		}
		out = append(out, testcluster.Framed(req, i)...)
	}
	go func() { _, _ = c.Write(out) }()
	for _, w := range want {
		corr, _, err := c.Receive(testcluster.ClientPatience)
		if err != nil || corr != w {
			t.Fatalf("answer %d, want %d: %v", corr, w, err)
		}
	}
}

// Bytes without sense behind every api's header close that connection only.
func TestGarbageClosesOnlyItsConnection(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	p, c := honest(t, b)
	rng := testseed.Rand(t)
	for _, row := range broker.APIs() {
		for v := row.Min; v <= row.Max; v++ {
			for range 5 {
				body := make([]byte, rng.IntN(300))
				for i := range body {
					switch rng.IntN(4) {
					case 0:
						body[i] = byte(rng.Uint32())
					case 1:
						body[i] = 0xff
					}
				}
				if v >= row.Flexible {
					body = append([]byte{0}, body...) // no tags in the header
				}
				g := testcluster.Dial(t, b)
				_, _ = g.Write(testcluster.RawRequest(row.Key, v, body...))
				_ = g.Close()
			}
		}
	}
	roundTrips(t, p, c, 5)
}

// Well-formed requests of every api and version, with random content, are
// answered in a form that a client can read, or close their connection.
func TestRandomRequestsAreAnsweredOrClosed(t *testing.T) {
	if testing.Short() {
		t.Skip("sends thousands of requests")
	}
	b, _ := testcluster.StartBroker(t, t.TempDir())
	honest(t, b)
	seed := testseed.Get(t)
	var next atomic.Int64
	var wg sync.WaitGroup
	const total = 3000
	for w := range 16 {
		wg.Go(func() {
			rng := rand.New(rand.NewPCG(seed, uint64(w)))
			for next.Add(1) <= total {
				row := broker.APIs()[rng.IntN(len(broker.APIs()))]
				req := kmsg.RequestForKey(row.Key)
				requesttest.Fill(rng, reflect.ValueOf(req).Elem())
				v := row.Min + int16(rng.IntN(int(row.Max-row.Min)+1))
				req.SetVersion(v)
				wait := testcluster.ClientPatience
				silent := false
				switch r := req.(type) {
				case *kmsg.FetchRequest:
					r.MaxWaitMillis = int32(rng.IntN(20))
				case *kmsg.ShareFetchRequest:
					r.MaxWaitMillis = int32(rng.IntN(20))
				case *kmsg.ProduceRequest:
					silent = r.Acks == 0
				case *kmsg.JoinGroupRequest, *kmsg.SyncGroupRequest:
					wait, silent = 20*time.Millisecond, true // may wait for others
				}
				if silent {
					wait = 20 * time.Millisecond
				}
				c := testcluster.Dial(t, b)
				_, _ = c.Write(testcluster.Framed(req, 5))
				corr, body, err := c.Receive(wait)
				_ = c.Close()
				if errors.Is(err, os.ErrDeadlineExceeded) {
					if !silent {
						t.Errorf("%s version %d: no answer in %v to %+v", kmsg.NameForKey(row.Key), v, wait, req)
					}
					continue
				}
				if err != nil {
					continue // closed
				}
				if req.IsFlexible() && row.Key != 18 {
					if len(body) == 0 || body[0] != 0 {
						t.Errorf("%s version %d: no tags in the header of the answer", kmsg.NameForKey(row.Key), v)
						continue
					}
					body = body[1:]
				}
				resp := req.ResponseKind()
				if err := resp.ReadFrom(body); corr != 5 || err != nil {
					t.Errorf("%s version %d: answer %d, %v, to %+v", kmsg.NameForKey(row.Key), v, corr, err, req)
				}
			}
		})
	}
	wg.Wait()
	honest(t, b)
}
