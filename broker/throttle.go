package broker

import (
	"net/netip"
	"strconv"
	"time"

	"millrace/broker/config"
	"millrace/broker/errcode"
	"millrace/broker/quota"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The answer to a client above its quotas is sent at once, with the throttle time. The connection is paused for as long, in
// case the client does not wait.

func newQuotas(conf *config.Broker) *quota.Table {
	window := func(samples int, length time.Duration) quota.Window {
		return quota.Window{Samples: samples, Length: length}
	}
	return quota.New(window(conf.QuotaWindow()), window(conf.MutationWindow()))
}

// quotaTime returns the clock of the quotas: the time since the start.
func (b *Broker) quotaTime() time.Duration { return time.Duration(b.elapsed()) }

// followQuotas applies the quotas of an image. old is the previous image, nil for the first one.
func (b *Broker) followQuotas(old, img *raft.Image) {
	b.quotas.LimitConnections(float64(b.conf.MaxConnectionRate()))
	var changed []raft.ConfigResource
	if old == nil {
		changed = img.SortedConfigs()
	} else {
		changed = raft.ConfigChanges(old, img)
	}
	for _, r := range changed {
		if r.Type != raft.ConfigClientQuota {
			continue
		}
		e, err := quota.ParseResource(r.Name)
		if err != nil {
			b.log.Warn("quota ignored: a newer version of the broker wrote it", "resource", r.Name, "error", err)
			continue
		}
		b.quotas.Set(e, quotaLimits(e, img.Config(r)))
	}
}

// quotaLimits parses the limits of an entity in the metadata. It skips values that this version does not support.
func quotaLimits(e quota.Entity, kept map[string]string) map[quota.Kind]float64 {
	limits := map[quota.Kind]float64{}
	for key, text := range kept {
		kind, ok := e.KindOf(key)
		if !ok {
			continue
		}
		if value, err := strconv.ParseFloat(text, 64); err == nil && kind.Check(value) == nil {
			limits[kind] = value
		}
	}
	return limits
}

// pace implements the connection quotas. netpoll calls it for each new connection.
func (b *Broker) pace(peer netip.Addr) (refuse, rest time.Duration) {
	return b.quotas.Connect(peer, b.quotaTime())
}

// slowMax limits the time for which a connection is paused, whatever the throttle time. The broker does not notice when a
// client closes a paused connection. Kafka closes such connections as idle ones.
const slowMax = 10 * time.Minute

// slow pauses the connection for d. Of overlapping calls the latest end counts.
func (s *session) slow(d time.Duration) {
	if d <= 0 || s.conn.Closed() {
		return
	}
	loop := s.conn.Loop()
	until := loop.Now() + min(d, slowMax).Milliseconds()
	switch {
	case s.slowUntil == 0:
		s.hold()
	case s.slowUntil < until:
		s.slowEnd.Stop()
	default:
		return
	}
	s.slowUntil, s.slowEnd = until, loop.Schedule(until, (*slowed)(s))
}

// slowed ends the pause of slow.
type slowed session

// Run implements netpoll.Task.
func (k *slowed) Run() {
	k.slowUntil = 0
	(*session)(k).letGo()
}

// throttle sets the throttle time of an answer and returns it. A longer time that the handler has set remains.
func (b *Broker) throttle(payer *quota.Client, r kmsg.Response) time.Duration {
	if payer == nil {
		return 0
	}
	wait := payer.Overtime(b.quotaTime())
	t, ok := r.(kmsg.ThrottleResponse)
	if !ok {
		return wait
	}
	if millis, _ := t.Throttle(); int64(millis) >= wait.Milliseconds() {
		return time.Duration(millis) * time.Millisecond
	}
	r.(kmsg.SetThrottleResponse).SetThrottle(throttleMillis(wait))
	return wait
}

// throttleMillis converts a throttle time for an answer.
func throttleMillis(d time.Duration) int32 { return int32(d.Milliseconds()) }

// mutations applies the controller mutation quota to a request that creates or deletes partitions. Each broker counts by
// itself, so a client may use the full quota at every broker.
type mutations struct {
	b      *Broker
	payer  *quota.Client
	strict bool
	until  time.Duration
}

// mutations returns the counter for a request. From version strictFrom on, requests above the quota get an error. Older
// ones only get a throttle time.
func (b *Broker) mutations(rc *requestContext, strictFrom int16) *mutations {
	return &mutations{b: b, payer: rc.payer, strict: rc.Version >= strictFrom}
}

// take counts partitions that are about to be created or deleted. It returns an error if they must not be.
func (m *mutations) take(partitions int) error {
	now := m.b.quotaTime()
	wait := m.payer.Mutate(partitions, m.strict, now)
	if wait == 0 {
		return nil
	}
	m.until = now + wait
	if !m.strict {
		return nil
	}
	return faultf(errcode.ThrottlingQuotaExceeded, "The throttling quota has been exceeded.")
}

// millis returns the throttle time for the answer.
func (m *mutations) millis() int32 {
	if m.until == 0 {
		return 0
	}
	return throttleMillis(max(m.until-m.b.quotaTime(), 0))
}

// fetchPartBytes is the approximate size of a partition in an answer to Fetch, without its records.
const fetchPartBytes = 48

// throttle answers without records. The client sends the same request again after the throttle time, and gets them then.
func (r *fetchRequest) throttle(wait time.Duration) {
	r.release()
	if r.session != nil && r.full {
		// The client does not begin a session when the first answer lacks partitions.
		r.b.sessions.remove(r.sid)
		r.session, r.sid = nil, 0
	}
	for i := range r.parts {
		p := &r.parts[i]
		p.out.RecordBytes, p.passed = 0, p.passed || p.out.RecordBytes > 0 // the partitions keep their turn
	}
	s := r.s
	r.answerBare(errcode.None, wait)
	s.slow(wait)
}
