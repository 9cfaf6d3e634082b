package broker

import (
	"context"
	"slices"
	"time"

	"millrace/broker/coordinator/share"
	"millrace/broker/coordinator/share/delivery"
	"millrace/broker/protocol/errcode"
	"millrace/broker/replica"
	"millrace/broker/request"
	"millrace/internal/cadence"
	"millrace/netpoll"
)

func (b *Broker) shareOptions() delivery.Options {
	return delivery.Options{
		Limits: b.shareLimits(), Now: b.now, Settings: b.view.ShareSettings, Find: b.findShared, Ask: b.coordinators.Router().AskShareState, Code: b.shareCodeOf,
		WriteDead: b.deadLetters.Write,
		Go:        func(f func()) { b.workers.Go(func(context.Context) { f() }) },
		After: func(pause time.Duration, f func()) {
			b.workers.Await(func(ctx context.Context) {
				if cadence.Sleep(ctx, pause) == nil {
					f()
				}
			})
		},
	}
}

// sharePartitionsMax limits the partitions of one share session.
const sharePartitionsMax = 100_000

// shareLimits returns the limits of share sessions. They may take as much memory as fetch sessions, and a partition takes
// a quarter as much in them.
func (b *Broker) shareLimits() share.SessionLimits {
	return share.SessionLimits{Sessions: b.conf.ShareSessions(), Places: sharePartitionsMax, AllPlaces: 4 * int(b.fetchWaitingMax)}
}

// shareCodeOf is codeOf, and logs the errors of reads as Fetch does.
func (b *Broker) shareCodeOf(err error) int16 {
	code := request.CodeOf(err)
	if code == errcode.UnknownServerError {
		b.cannotRead(err, "api", "ShareFetch")
	}
	return code
}

// findShared returns a partition that a share group reads, or the error code for the client.
func (b *Broker) findShared(at share.Place) (*replica.Partition, int16) {
	if t := b.partitions.TopicByID(at.Topic); t != nil && t.Partition(at.Partition) != nil {
		return t.Partition(at.Partition), errcode.None
	}
	return nil, b.view.Absent("", at.Topic, true, at.Partition)
}

// sharer is what a connection has of share groups. Only the connection's event loop may change it.
type sharer struct {
	members []share.Member // those whose share session began on the connection
	closed  chan struct{}  // closed with the connection; nil before the first ShareFetch
}

// openShareSession opens or continues the share session of a ShareFetch. It must run on the connection's event loop, in
// the order of the requests.
func (b *Broker) openShareSession(m share.Member, conn *netpoll.Conn, epoch int32, add, forget []share.Place) (*delivery.Fetch, int16) {
	s := &conn.Data.(*session).sharer
	if s.closed == nil {
		s.closed = make(chan struct{})
	}
	f, code := b.shares.Fetch(m, conn.ID(), epoch, add, forget)
	if code == errcode.None && epoch == share.Opens {
		others := slices.DeleteFunc(s.members, func(o share.Member) bool { return o == m || !b.shares.HasSession(o) })
		s.members = append(others, m)
	}
	return f, code
}

// endSharing ends the ShareFetch requests and the share sessions of a closed connection.
func (b *Broker) endSharing(s *sharer, conn uint64) {
	if s.closed == nil {
		return
	}
	close(s.closed)
	b.workers.Go(func(context.Context) {
		for _, m := range s.members {
			b.shares.Lost(m, conn)
		}
	})
}
