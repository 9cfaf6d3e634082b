package quota

import (
	"fmt"
	"math"
	"net/netip"
	"testing"
	"time"
)

// clock is the time that tests pass in.
type clock struct{ now time.Duration }

func (c *clock) sleep(d time.Duration) { c.now += d }

// only is the table of one limit.
func only(k Kind, e Entity, limit float64) *Table {
	t := New(DefaultWindow, DefaultWindow)
	t.Set(e, map[Kind]float64{k: limit})
	return t
}

func want(t *testing.T, what string, got, want time.Duration) {
	t.Helper()
	if got != want {
		t.Errorf("%s: wait for %v, want %v", what, got, want)
	}
}

// The figures are those of Kafka's ClientQuotaManagerTest.testQuotaViolation.
func TestBytesAboveTheQuotaWaitAsInKafka(t *testing.T) {
	var c clock
	p := only(Produce, Entity{ClientID: Default}, 500).Of(nil, "ANONYMOUS", []byte("unknown"), 0)
	for range 10 {
		want(t, "below the quota", p.Produced(400, c.now), 0)
		c.sleep(time.Second)
	}
	// 400*10 + 2300 = 6300 in 10.5 s are 600 a second, a fifth of the quota too much.
	c.sleep(500 * time.Millisecond)
	want(t, "a spike", p.Produced(2300, c.now), 2100*time.Millisecond)
	c.sleep(2100 * time.Millisecond)
	for range 10 {
		p.Produced(400, c.now)
		c.sleep(time.Second)
	}
	want(t, "after the spike", p.Produced(0, c.now), 0)
}

// The figures are those of Kafka's ClientRequestQuotaManagerTest.
func TestTimeAboveTheQuotaWaitsASecondAtMost(t *testing.T) {
	var c clock
	p := only(RequestTime, Entity{User: Named("ANONYMOUS"), ClientID: Named("test-client")}, 1).Of(nil, "ANONYMOUS", []byte("test-client"), 0)
	took := func(d time.Duration) time.Duration {
		p.Took(d, c.now)
		return p.Overtime(c.now)
	}
	for range 10 {
		want(t, "below the quota", took(4*time.Millisecond), 0)
		c.sleep(time.Second)
	}
	c.sleep(500 * time.Millisecond)
	want(t, "a spike", took(67100*time.Microsecond), 210*time.Millisecond)
	c.sleep(210 * time.Millisecond)
	for range 11 {
		took(4 * time.Millisecond)
		c.sleep(time.Second)
	}
	want(t, "after the spike", took(0), 0)
	want(t, "half a second", took(500*time.Millisecond), time.Second)
	for range 10 {
		c.sleep(time.Second)
		want(t, "within the window", took(0), time.Second)
	}
	c.sleep(time.Second)
	want(t, "after the window", took(0), 0)
}

// The figures are those of Kafka's ControllerMutationQuotaManagerTest.
func TestMutationsTakeTokens(t *testing.T) {
	window := Window{Samples: 10, Length: time.Second}
	table := func() *Table {
		t := New(DefaultWindow, window)
		t.Set(Entity{User: Named("alice")}, map[Kind]float64{Mutations: 10})
		return t
	}
	t.Run("strict", func(t *testing.T) {
		var c clock
		p := table().Of(nil, "alice", nil, 0)
		for range 10 {
			want(t, "below the quota", p.Mutate(10, true, c.now), 0)
			c.sleep(time.Second)
		}
		want(t, "with 100 tokens", p.Mutate(110, true, c.now), 0)
		want(t, "with -10 tokens", p.Mutate(110, true, c.now), time.Second)
		c.sleep(time.Second)
		want(t, "with 0 tokens", p.Mutate(110, true, c.now), 0)
	})
	t.Run("not strict", func(t *testing.T) {
		var c clock
		p := table().Of(nil, "alice", nil, 0)
		want(t, "with 100 tokens", p.Mutate(90, false, c.now), 0)
		want(t, "with 10 tokens", p.Mutate(90, false, c.now), 8*time.Second)
		want(t, "with -80 tokens", p.Mutate(90, false, c.now), 17*time.Second)
	})
}

// The figures are those of Kafka's QuotaUtilsTest.
func TestExcess(t *testing.T) {
	want(t, "twice the quota", excess(100, 50, 2*time.Second), 2*time.Second)
	want(t, "the quota", excess(16.5, 16.5, 9*time.Second), 0)
	want(t, "below it", excess(16.5, 20.4, 9*time.Second), 0)
	want(t, "more than the protocol can say", excess(1e12, 1, 11*time.Second), math.MaxInt32*time.Millisecond)
}

// limit is what counts for a client, and who shares its counter.
func limit(t *Table, user, id string) (float64, Entity) {
	c := t.Of(nil, user, []byte(id), 0)
	if c == nil || c.counters[Produce] == nil {
		return 0, Entity{}
	}
	return c.counters[Produce].limit, c.counters[Produce].who
}

// The limits are those of Kafka's ClientQuotaManagerTest.testQuotaConfigPrecedence.
func TestTheFirstMatchCounts(t *testing.T) {
	q := New(DefaultWindow, DefaultWindow)
	set := func(e Entity, limit float64) {
		if limit == 0 {
			q.Set(e, nil)
			return
		}
		q.Set(e, map[Kind]float64{Produce: limit})
	}
	a, b, one := Named("userA"), Named("userB"), Named("client1")
	set(Entity{User: Default}, 1000)
	set(Entity{ClientID: Default}, 2000)
	set(Entity{User: Default, ClientID: Default}, 3000)
	set(Entity{User: a}, 4000)
	set(Entity{User: a, ClientID: one}, 5000)
	set(Entity{User: b}, 6000)
	set(Entity{User: b, ClientID: one}, 7000)
	set(Entity{User: b, ClientID: Default}, 8000)
	set(Entity{User: Named("userC")}, 10000)
	set(Entity{ClientID: one}, 9000)
	check := func(user, id string, want float64, who Entity) {
		t.Helper()
		if got, by := limit(q, user, id); got != want || by != who {
			t.Errorf("%s, %s: %v for %+v, want %v for %+v", user, id, got, by, want, who)
		}
	}
	both := func(user, id string) Entity { return Entity{User: Named(user), ClientID: Named(id)} }
	check("userA", "client1", 5000, both("userA", "client1"))
	check("userA", "client2", 4000, Entity{User: a})
	check("userA", "client3", 4000, Entity{User: a})
	check("userB", "client1", 7000, both("userB", "client1"))
	check("userB", "client2", 8000, both("userB", "client2"))
	check("userC", "client1", 10000, Entity{User: Named("userC")})
	check("userD", "client1", 3000, both("userD", "client1"))
	set(Entity{User: Default, ClientID: one}, 3500)
	check("userD", "client1", 3500, both("userD", "client1"))
	set(Entity{User: Default, ClientID: one}, 0)
	set(Entity{User: Default, ClientID: Default}, 0)
	check("userD", "client1", 1000, Entity{User: Named("userD")})
	set(Entity{User: Default}, 0)
	check("userD", "client1", 9000, Entity{ClientID: one})
	check("userF", "client5", 2000, Entity{ClientID: Named("client5")})
	check("userF", "", 2000, Entity{ClientID: Named("")})
	set(Entity{ClientID: Default}, 0)
	check("userF", "client5", 0, Entity{})
}

// Kafka's ClientQuotaManagerTest.testQuotaParsing: what was counted stays when the quota changes.
func TestAChangedQuotaCountsAtOnce(t *testing.T) {
	e := Entity{User: Named("alice")}
	q := only(Produce, e, 2000)
	p := q.Of(nil, "alice", nil, 0)
	if p.Produced(2500*11, 0) == 0 {
		t.Error("too much did not have to wait")
	}
	for limit, waits := range map[float64]bool{3000: false, 500: true} {
		q.Set(e, map[Kind]float64{Produce: limit})
		if p = q.Of(p, "alice", nil, 0); p.Produced(0, 0) > 0 != waits {
			t.Errorf("with a quota of %v: waits %t", limit, !waits)
		}
	}
	if q.Set(e, nil); q.Of(p, "alice", nil, 0) != nil {
		t.Error("there is a quota after the last was taken away")
	}
}

func TestFetchAboveTheQuotaIsNotCounted(t *testing.T) {
	var c clock
	p := only(Fetch, Entity{User: Default}, 1000).Of(nil, "alice", nil, 0)
	if most := p.FetchMost(); most != 10_000 {
		t.Errorf("one fetch gets %d bytes", most)
	}
	want(t, "all that one may have", p.Fetched(10_000, new(Turn), c.now), 0)
	for range 3 {
		want(t, "as much again", p.Fetched(10_000, new(Turn), c.now), 10*time.Second)
	}
	c.sleep(11 * time.Second)
	want(t, "after the window", p.Fetched(10_000, new(Turn), c.now), 0)
}

// A batch may be larger than the quota of a window: it would never come.
func TestOneLargeAnswerPasses(t *testing.T) {
	p := only(Fetch, Entity{User: Default}, 1000).Of(nil, "alice", nil, 0)
	var turn Turn
	want(t, "the first", p.Fetched(100_000, &turn, 0), 0)
	want(t, "the next", p.Fetched(1, &turn, 0), 90001*time.Millisecond)
}

func TestFetchAnswersNothingInOvertime(t *testing.T) {
	q := New(DefaultWindow, DefaultWindow)
	q.Set(Entity{User: Default}, map[Kind]float64{Fetch: 1000, RequestTime: 1})
	p := q.Of(nil, "alice", nil, 0)
	p.Took(time.Second, 0)
	want(t, "in overtime", p.Fetched(9000, new(Turn), 0), time.Second)
	p.counters[RequestTime].rate = rate{}
	want(t, "what was not answered is not counted", p.Fetched(9000, new(Turn), 0), 0)
}

func TestConnectionsOfAnAddress(t *testing.T) {
	var c clock
	q := New(DefaultWindow, DefaultWindow)
	q.Set(Entity{IP: Named("10.0.0.1")}, map[Kind]float64{Connections: 2})
	q.Set(Entity{IP: Default}, map[Kind]float64{Connections: 1})
	connect := func(from string, n int) (refused int) {
		for range n {
			refuse, rest := q.Connect(netip.MustParseAddr(from), c.now)
			if refuse > time.Second || rest != 0 {
				t.Errorf("%s: refused for %v, rest for %v", from, refuse, rest)
			}
			if refuse > 0 {
				refused++
			}
		}
		return refused
	}
	for _, tc := range []struct {
		from          string
		n, notRefused int
	}{
		{"10.0.0.1", 30, 20},
		{"::ffff:10.0.0.1", 1, 0},
		{"10.0.0.2", 30, 10},
		{"10.0.0.3", 5, 5},
		{"2001:db8::1", 10, 10},
		{"2001:db8::2", 1, 0},
		{"2001:db8:0:1::2", 1, 1},
	} {
		if got := connect(tc.from, tc.n); got != tc.n-tc.notRefused {
			t.Errorf("%s: %d of %d were refused, want all but %d", tc.from, got, tc.n, tc.notRefused)
		}
	}
	c.sleep(11 * time.Second)
	if connect("10.0.0.1", 1) != 0 {
		t.Error("refused after the window")
	}
	q.LimitConnections(1)
	q.Set(Entity{IP: Default}, nil)
	c.sleep(11 * time.Second)
	for i := range 11 {
		if refuse, rest := q.Connect(netip.AddrFrom4([4]byte{10, 1, 1, byte(i)}), c.now); refuse != 0 || rest > 0 != (i == 10) {
			t.Errorf("connection %d of all clients: refused for %v, rest for %v", i, refuse, rest)
		}
	}
}

// A client that has a new client id for each connection fills neither the memory nor the table.
func TestCountersOfClientsThatAreGone(t *testing.T) {
	var c clock
	q := only(Produce, Entity{ClientID: Default}, 1000)
	known := q.Of(nil, "alice", []byte("known"), 0)
	for i := range countersMax + 1000 {
		q.Of(nil, "alice", fmt.Appendf(nil, "client %d", i), 0).Produced(1, c.now)
	}
	if n := len(q.all); n != countersMax+1 {
		t.Errorf("%d counters", n)
	}
	if _, who := limit(q, "alice", "another"); who != (Entity{ClientID: Default}) {
		t.Errorf("a newcomer has a counter for %+v", who)
	}
	c.sleep(11 * time.Second)
	for range countersMax/expireStep + 2 {
		q.Expire(c.now)
	}
	if len(q.all) != 0 || len(q.counters) != 0 {
		t.Errorf("%d counters are left", len(q.all))
	}
	if again := q.Of(known, "alice", []byte("known"), 0); again == known || again.Produced(100_000, c.now) == 0 {
		t.Error("a client uses a counter that was dropped")
	}
	if w := q.Waiting(c.now); len(w) != 1 || w[0].Who != (Entity{ClientID: Named("known")}) || w[0].Left <= 0 || w[0].Limit != 1000 {
		t.Errorf("waiting: %+v", w)
	}
}

func TestAFullTableKeepsWhoWaits(t *testing.T) {
	q := only(Produce, Entity{ClientID: Default}, 1)
	q.Of(nil, "alice", nil, 0).Produced(1000, 0)
	for range 3 {
		q.Expire(20 * time.Second)
	}
	if len(q.Waiting(20*time.Second)) != 1 {
		t.Error("who has to wait was forgotten")
	}
}

func TestRequestsAllocateNothing(t *testing.T) {
	q := New(DefaultWindow, DefaultWindow)
	q.Set(Entity{User: Default}, map[Kind]float64{Produce: 1e9, Fetch: 1e9, RequestTime: 1e3})
	var now time.Duration
	var turn Turn
	id := []byte("client")
	p := q.Of(nil, "alice", id, 0)
	p.Took(0, now)
	p.Produced(0, now)
	p.Fetched(0, new(Turn), now)
	if n := testing.AllocsPerRun(1000, func() {
		now += time.Millisecond
		p = q.Of(p, "alice", id, 0)
		p.Took(time.Microsecond, now)
		p.Produced(100, now)
		p.Fetched(100, &turn, now)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestResourcesKeepTheirEntity(t *testing.T) {
	for resource, e := range map[string]Entity{
		"user=alice":                {User: Named("alice")},
		"user":                      {User: Default},
		"user,client-id=app":        {User: Default, ClientID: Named("app")},
		"user=a%2Cb%252C,client-id": {User: Named("a,b%2C"), ClientID: Default},
		"client-id=x=y":             {ClientID: Named("x=y")},
		"client-id=":                {ClientID: Named("")},
		"ip=10.0.0.1":               {IP: Named("10.0.0.1")},
	} {
		if got := e.Resource(); got != resource {
			t.Errorf("%+v is kept as %q, want %q", e, got, resource)
		}
		if got, err := ParseResource(resource); got != e || err != nil {
			t.Errorf("%q is read as %+v, %v", resource, got, err)
		}
	}
	if _, err := ParseResource("host=a"); err == nil {
		t.Error("an unknown type was read")
	}
}

func TestValuesAreCheckedAsInKafka(t *testing.T) {
	for _, tc := range []struct {
		kind  Kind
		value float64
		ok    bool
	}{
		{Produce, 1, true},
		{Produce, 0, false},
		{Produce, -1, false},
		{Produce, 10.5, false},
		{Produce, 1e30, false},
		{Produce, math.NaN(), false},
		{RequestTime, 12.34, true},
		{Mutations, 0.5, true},
		{Mutations, math.Inf(1), false},
		{Connections, 1 << 31, false},
		{Connections, 50, true},
	} {
		if err := tc.kind.Check(tc.value); (err == nil) != tc.ok {
			t.Errorf("%s=%v: %v", tc.kind.Key(), tc.value, err)
		}
	}
	for _, tc := range []struct {
		e   Entity
		key string
		ok  bool
	}{
		{Entity{User: Default}, "producer_byte_rate", true},
		{Entity{User: Default}, "connection_creation_rate", false},
		{Entity{IP: Default}, "connection_creation_rate", true},
		{Entity{IP: Default}, "producer_byte_rate", false},
		{Entity{User: Default}, "bad", false},
	} {
		if k, ok := tc.e.KindOf(tc.key); ok != tc.ok || ok && k.Key() != tc.key {
			t.Errorf("%+v, %s: %v, %t", tc.e, tc.key, k, ok)
		}
	}
}

func TestAQuotaHoldsForBothFormsOfAClientID(t *testing.T) {
	const sent = "geb\xfchren"
	for _, id := range []string{sent, "geb\uFFFDhren"} {
		for _, user := range []Name{{}, Default, Named("alice")} {
			if only(Produce, Entity{User: user, ClientID: Named(id)}, 100).Of(nil, "alice", []byte(sent), 0).limits[Produce] != 100 {
				t.Errorf("the quota of %q with the user %v is missed", id, user)
			}
		}
	}
}
