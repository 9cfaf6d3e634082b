package listener

import (
	"millrace/internal/logging"
	"millrace/netpoll"
)

// refusalTexts has the message for each limit that refuses connections.
var refusalTexts = [...]string{
	netpoll.LimitTotal: "connection refused: the broker has reached max.connections",
	netpoll.LimitPerIP: "connection refused: the address has reached max.connections.per.ip, or its limit in max.connections.per.ip.overrides",
	netpoll.LimitRate:  "connection refused: the address has exceeded its quota connection_creation_rate",
	netpoll.LimitFiles: "connection refused: no file descriptor is left; raise the open file limit (LimitNOFILE, ulimit -n)",
}

// refusalLines limits the lines about each limit apart, so that one kind of refusal does not hide another.
type refusalLines [len(refusalTexts)]logging.Few

// refused logs a connection that a limit has refused, once a minute for each host.
func (s *Set) refused(listener string, r netpoll.Refusal) {
	host := r.Peer.Addr().String()
	if !s.refusals[r.Limit].Allow(s.o.Now(), host) {
		return
	}
	var limit any = r.Max
	if r.Limit == netpoll.LimitRate && s.o.ConnectionRate != nil {
		limit = s.o.ConnectionRate(r.Peer.Addr())
	}
	s.o.Logger.Warn(refusalTexts[r.Limit], "listener", listener, "host", "/"+host, "limit", limit)
}
