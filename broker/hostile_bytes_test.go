package broker_test

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/protocol/errcode"
	"millrace/engine/batch"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// attack sends bytes on a connection of its own and returns what came back before
// the broker closed it, or before the wait was over.
func attack(t testing.TB, b *testcluster.Broker, out []byte, wait time.Duration) (in []byte, closed bool) {
	t.Helper()
	c, err := net.DialTimeout("tcp", b.Addr().String(), 5*time.Second)
	if err != nil {
		t.Error(err)
		return nil, false
	}
	defer func() { _ = c.Close() }()
	_, _ = c.Write(out)
	_ = c.SetReadDeadline(time.Now().Add(wait))
	in, err = io.ReadAll(c)
	return in, !errors.Is(err, os.ErrDeadlineExceeded)
}

// inParallel runs f for every request in a few goroutines.
func inParallel(requests [][]byte, f func(request []byte)) {
	var wg sync.WaitGroup
	next := make(chan []byte)
	for range 16 {
		wg.Go(func() {
			for r := range next {
				f(r)
			}
		})
	}
	for _, r := range requests {
		next <- r
	}
	close(next)
	wg.Wait()
}

// validFrames are one valid request in the versions of every api that the cluster's metadata level has.
func validFrames(a *testcluster.Caller, versions func(row *broker.API) []int16) (frames [][]byte) {
	for i := range broker.APIs() {
		if broker.APIs()[i].Level > a.Broker.Meta.Image().Level {
			continue
		}
		for _, v := range versions(&broker.APIs()[i]) {
			frames = append(frames, testcluster.Framed(a.Valid(broker.APIs()[i].Key, v), 1))
		}
	}
	return frames
}

// A request that ends too early, wherever it does, closes its connection: it is
// never waited for, and never half carried out and answered.
func TestRequestsCutAtEveryByteCloseTheirConnection(t *testing.T) {
	if testing.Short() {
		t.Skip("sends thousands of requests")
	}
	a := testcluster.NewCaller(t)
	var cuts [][]byte
	for _, f := range validFrames(a, func(row *broker.API) (all []int16) {
		for v := row.Min; v <= row.Max; v++ {
			all = append(all, v)
		}
		return all
	}) {
		for n := 4; n < len(f); n++ {
			cut := append([]byte(nil), f[:n]...)
			binary.BigEndian.PutUint32(cut, uint32(n-4))
			cuts = append(cuts, cut)
		}
	}
	inParallel(cuts, func(cut []byte) {
		if in, closed := attack(t, a.Broker, cut, 10*time.Second); !closed || len(in) > 0 {
			t.Errorf("api key %d version %d cut at %d: closed %v, answer %x", cut[5], cut[7], len(cut), closed, in)
		}
	})
	t.Logf("%d requests", len(cuts))
	honest(t, a.Broker)
}

// Wherever a request says a length or a number, it may lie.
func TestRequestsThatLieAtEveryByteAreAnsweredOrClosed(t *testing.T) {
	if testing.Short() {
		t.Skip("sends thousands of requests")
	}
	a := testcluster.NewCaller(t)
	var lies [][]byte
	for _, f := range validFrames(a, func(row *broker.API) []int16 { return []int16{row.Min, row.Max} }) {
		for n := 8; n < len(f); n++ {
			for _, lie := range [][]byte{{0xff, 0xff, 0xff, 0xff}, {0x7f, 0xff, 0xff, 0xff}, {0xff, 0xff, 0xff, 0xff, 0x0f}} {
				bad := append([]byte(nil), f...)
				copy(bad[n:], lie)
				lies = append(lies, bad)
			}
		}
	}
	inParallel(lies, func(bad []byte) {
		// Some wait for as long as they say; what comes must be a whole frame.
		in, closed := attack(t, a.Broker, bad, 3*time.Millisecond)
		if closed && len(in) >= 4 && int(binary.BigEndian.Uint32(in)) != len(in)-4 {
			t.Errorf("api key %d version %d: %d bytes came of a frame of %d", bad[5], bad[7], len(in), binary.BigEndian.Uint32(in))
		}
	})
	t.Logf("%d requests", len(lies))
	honest(t, a.Broker)
}

// Others knock at the port, too.
func TestOtherProtocolsAreTurnedAway(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	p, c := honest(t, b)
	for name, hello := range map[string]string{
		"TLS":    "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03" + strings.Repeat("x", 512),
		"HTTP":   "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n",
		"HTTP/2": "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
		"SSH":    "SSH-2.0-OpenSSH_9.6\r\n",
		"Redis":  "*1\r\n$4\r\nPING\r\n",
	} {
		if in, closed := attack(t, b, []byte(hello), 5*time.Second); !closed || len(in) > 0 {
			t.Errorf("%s: closed %v, answer %q", name, closed, in)
		}
	}
	roundTrips(t, p, c, 3)
}

// Clients that come and go by the thousand, some with requests under way.
func TestConnectionStormLeavesNothingBehind(t *testing.T) {
	if testing.Short() {
		t.Skip("sends thousands of requests")
	}
	b, _ := testcluster.StartBroker(t, t.TempDir())
	p, c := honest(t, b)
	fetch := testcluster.FetchRequest(11, "honest", 0)
	fetch.MaxWaitMillis, fetch.MinBytes = 300, 1<<30
	waiting := testcluster.Framed(fetch, 1)
	join := kmsg.NewPtrJoinGroupRequest()
	join.Version, join.Group, join.ProtocolType, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = 3, "storm", "consumer", 6000, 6000
	join.Protocols = append(join.Protocols, kmsg.JoinGroupRequestProtocol{Name: "range", Metadata: []byte{0, 0, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff}})
	many := make([]byte, 0, 1<<20)
	for i := range int32(500) {
		many = append(many, testcluster.Framed(kmsg.NewPtrApiVersionsRequest(), i)...)
		many = append(many, waiting...)
	}
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for w := range 8 {
		wg.Go(func() {
			for i := w; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				conn, err := net.DialTimeout("tcp", b.Addr().String(), 5*time.Second)
				if err != nil {
					t.Error(err)
					return
				}
				switch i % 6 {
				case 0:
				case 1:
					_, _ = conn.Write(waiting)
				case 2:
					_, _ = conn.Write(many) // and goes without reading
				case 3:
					_, _ = conn.Write(testcluster.Framed(join, 1))
				case 4:
					_, _ = conn.Write(waiting[:len(waiting)/2])
				case 5:
					_ = conn.(*net.TCPConn).SetLinger(0) // a reset
					_, _ = conn.Write(many[:len(many)/2])
				}
				_ = conn.Close()
			}
		})
	}
	worst := time.Duration(0)
	for end := time.Now().Add(2 * time.Second); time.Now().Before(end); {
		worst = max(worst, roundTrips(t, p, c, 3))
	}
	close(stop)
	wg.Wait()
	t.Logf("slowest record of another client %v", worst)
	// Thousands of connections can still be in the listen queue, so the wait begins again with each one that is accepted.
	for last := b.Net.Stats(); last.Conns > 10; {
		accepted := last.Accepted
		eventually.True(t, "the storm is over", func() bool {
			last = b.Net.Stats()
			return last.Conns <= 10 || last.Accepted > accepted
		})
	}
}

// badBatch is one way in which a produced batch can be wrong. change gets a batch
// of three records, uncompressed; its CRC is put right afterwards.
type badBatch struct {
	name   string
	code   int16
	change func(raw []byte) []byte
}

// Where the fields of a batch are.
const (
	atLength     = 8
	atMagic      = 16
	atCRC        = 17
	atAttributes = 21
	atLastDelta  = 23
	atProducerID = 43
	atCount      = 57
	atRecords    = 61
)

var badBatches = []badBatch{
	{"last offset delta too small", errcode.InvalidRecord, func(r []byte) []byte { return put32(r, atLastDelta, 1) }},
	{"last offset delta too large", errcode.InvalidRecord, func(r []byte) []byte { return put32(r, atLastDelta, 9) }},
	{"last offset delta negative", errcode.InvalidRecord, func(r []byte) []byte { return put32(r, atLastDelta, -1) }},
	{"no records", errcode.InvalidRecord, func(r []byte) []byte { return put32(r, atCount, 0) }},
	{"records negative", errcode.InvalidRecord, func(r []byte) []byte { return put32(r, atCount, -1) }},
	{"four billion records", errcode.InvalidRecord, func(r []byte) []byte { return put32(put32(r, atCount, math.MaxInt32), atLastDelta, math.MaxInt32-1) }},
	{"fewer records than said", errcode.InvalidRecord, func(r []byte) []byte { return put32(put32(r, atCount, 4), atLastDelta, 3) }},
	{"more records than said", errcode.InvalidRecord, func(r []byte) []byte { return put32(put32(r, atCount, 2), atLastDelta, 1) }},
	{"record longer than the batch", errcode.InvalidRecord, func(r []byte) []byte { r[atRecords] = 0x7e; return r }},
	{"record of negative length", errcode.InvalidRecord, func(r []byte) []byte { r[atRecords] = 0x01; return r }},
	{"second record has the first's offset", errcode.InvalidRecord, func(r []byte) []byte { r[secondRecord(r)+3] = 0; return r }},
	{"bytes behind the records", errcode.InvalidRecord, func(r []byte) []byte { return put32(append(r, 0), atLength, int32(len(r)+1-12)) }},
	{"length negative", errcode.CorruptMessage, func(r []byte) []byte { return put32(r, atLength, -1) }},
	{"length zero", errcode.CorruptMessage, func(r []byte) []byte { return put32(r, atLength, 0) }},
	{"length huge", errcode.CorruptMessage, func(r []byte) []byte { return put32(r, atLength, math.MaxInt32) }},
	{"length one short", errcode.InvalidRecord, func(r []byte) []byte { return put32(r, atLength, int32(len(r)-13)) }},
	{"magic 3", errcode.InvalidRecord, func(r []byte) []byte { r[atMagic] = 3; return r }},
	{"magic 0", errcode.InvalidRecord, func(r []byte) []byte { r[atMagic] = 0; return r }},
	{"header only", errcode.CorruptMessage, func(r []byte) []byte { return r[:atRecords-1] }},
	{"control batch", errcode.InvalidRecord, func(r []byte) []byte { r[atAttributes+1] |= 0x20; return r }},
	{"transactional without a transactional id", errcode.TransactionalIDAuthorizationFailed, func(r []byte) []byte {
		r[atAttributes+1] |= 0x10
		binary.BigEndian.PutUint64(r[atProducerID:], 5)
		binary.BigEndian.PutUint16(r[atProducerID+8:], 0)
		return put32(r, atProducerID+10, 0)
	}},
	{"a codec that does not exist", errcode.InvalidRecord, func(r []byte) []byte { r[atAttributes+1] |= 7; return r }},
}

func put32(b []byte, at int, v int32) []byte {
	binary.BigEndian.PutUint32(b[at:], uint32(v))
	return b
}

// secondRecord is where the second record begins.
func secondRecord(r []byte) int {
	n, used := binary.Varint(r[atRecords:])
	return atRecords + used + int(n)
}

// Each kind of bad batch gets an error of its own, and never reaches a consumer.
func TestBatchesThatAreWrongInsideAreRefused(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	for _, bad := range badBatches {
		req := a.Valid(0, 13).(*kmsg.ProduceRequest)
		builder := batch.NewBuilder(0, 0)
		for range 3 {
			builder.Append(time.Now().UnixMilli(), []byte("k"), []byte("v"), nil)
		}
		raw := bad.change(builder.Build())
		if len(raw) > atRecords {
			binary.BigEndian.PutUint32(raw[atCRC:], crc32.Checksum(raw[atAttributes:], crc32.MakeTable(crc32.Castagnoli)))
		}
		good := req.Topics[0].Partitions[0].Records
		req.Topics[0].Partitions[0].Records = raw
		p := a.Call(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		if p.ErrorCode != bad.code || p.BaseOffset != -1 {
			t.Errorf("%s: error code %d, want %d, offset %d, %v", bad.name, p.ErrorCode, bad.code, p.BaseOffset, p.ErrorMessage)
		}
		req.Topics[0].Partitions[0].Records = good
		if p := a.Call(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 {
			t.Fatalf("%s: the next good batch got %d", bad.name, p.ErrorCode)
		}
	}
}

// manyPartitions is a Fetch that names one partition many times and waits.
func manyPartitions(topic string, n int, offset int64) *kmsg.FetchRequest {
	f := testcluster.FetchRequest(11, topic, make([]int32, n)...)
	f.MaxWaitMillis, f.MinBytes, f.SessionEpoch = 20_000, 1<<30, 0
	for i := range f.Topics[0].Partitions {
		f.Topics[0].Partitions[i].FetchOffset = offset
	}
	return f
}

// A few megabytes of request must not become gigabytes that wait.
func TestFetchesOfManyPartitionsCostBoundedMemory(t *testing.T) {
	const clients, partitions = 60, 60_000
	needsMemoryFigures(t, 500)
	b, _ := testcluster.StartBroker(t, t.TempDir())
	p, c := honest(t, b)
	before := residentBytes(t)
	out := testcluster.Framed(manyPartitions("honest", partitions, 20), 1)
	var wg sync.WaitGroup
	for range clients {
		conn := testcluster.Dial(t, b)
		wg.Go(func() { _, _ = conn.Write(out) })
	}
	wg.Wait()
	growsLittle(t, p, c, before, 150e6, func() {})
}

// distinctPartitions is a Fetch of partitions 0 to n-1 that waits.
func distinctPartitions(topic string, n int, session, epoch int32) *kmsg.FetchRequest {
	f := manyPartitions(topic, n, 0)
	for i := range f.Topics[0].Partitions {
		f.Topics[0].Partitions[i].Partition = int32(i)
	}
	f.SessionID, f.SessionEpoch = session, epoch
	return f
}

// Beyond what all waiting requests may hold, one is answered at once; beyond what
// sessions may, there is none.
func TestWaitingFetchesAndSessionsAreBounded(t *testing.T) {
	a := testcluster.NewCaller(t, func(o *broker.Options) { o.Hooks.FetchParts = 30 })
	testcluster.CreateTopic(t, testcluster.Client(t, a.Broker), "wide", 20)
	first := testcluster.Dial(t, a.Broker)
	patient := distinctPartitions("wide", 20, 0, 0)
	patient.MaxWaitMillis = 600_000
	_, _ = first.Write(testcluster.Framed(patient, 1))
	eventually.True(t, "20 partitions wait", func() bool { return a.Broker.FetchWaiting() == 20 })
	began := time.Now()
	r := a.Call(distinctPartitions("wide", 20, 0, 0)).(*kmsg.FetchResponse)
	if time.Since(began) > 15*time.Second || len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 20 || r.SessionID != 0 {
		t.Errorf("after %v: %+v", time.Since(began), r)
	}
	_ = first.Close() // long before its max.wait
	eventually.True(t, "nothing waits for a client that is gone", func() bool { return a.Broker.FetchWaiting() == 0 })
}

// A session is not lost to a request that turns out to be damaged.
func TestDamagedFetchGivesItsSessionBack(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	for range 3 {
		open := distinctPartitions(testcluster.CallerTopic, 1, 0, 0)
		open.MinBytes = 1
		id := a.Call(open).(*kmsg.FetchResponse).SessionID
		if id == 0 {
			t.Fatal("no session")
		}
		f := testcluster.Framed(distinctPartitions(testcluster.CallerTopic, 1, id, 1), 1)
		f = f[:len(f)-8]
		binary.BigEndian.PutUint32(f, uint32(len(f)-4))
		if in, closed := attack(t, a.Broker, f, 5*time.Second); len(in) > 0 || !closed {
			t.Errorf("closed %v, answer %x", closed, in)
		}
	}
	if n := a.Broker.FetchSessions(); n != 0 || a.Broker.FetchSessionPartitions() != 0 {
		t.Errorf("%d sessions of %d partitions are left", n, a.Broker.FetchSessionPartitions())
	}
}

// Six bytes make a partition of a Produce request.
func TestProduceOfMillionsOfPartitionsIsRefused(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	p, c := honest(t, b)
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks = 9, -1
	rt := kmsg.NewProduceRequestTopic()
	rt.Topic, rt.Partitions = "honest", make([]kmsg.ProduceRequestTopicPartition, broker.ProducePartitionsMax+1)
	req.Topics = append(req.Topics, rt)
	if in, closed := attack(t, b, testcluster.Framed(req, 1), 10*time.Second); len(in) > 0 || !closed {
		t.Errorf("closed %v, answer of %d bytes", closed, len(in))
	}
	roundTrips(t, p, c, 3)
}
