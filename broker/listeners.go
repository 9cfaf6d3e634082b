package broker

import (
	"fmt"
	"net"
	"slices"

	"millrace/broker/errcode"
	"millrace/raft"
)

// bind opens the listeners and determines the advertised addresses. Connections are accepted only when start calls
// net.Start.
func (b *Broker) bind() error {
	ports := map[string]int{} // port of each listener name; if a name has several addresses, the first counts
	for _, l := range b.opts.Listeners {
		o, err := b.listenOptions(l)
		if err != nil {
			return err
		}
		addr, err := b.net.Listen(l.Address(), o)
		if err != nil {
			return fmt.Errorf("listener %s on %s: %w", l.Name, l.Address(), err)
		}
		b.addrs = append(b.addrs, addr)
		if ports[l.Name] == 0 {
			ports[l.Name] = addr.(*net.TCPAddr).Port
		}
	}
	for _, l := range b.opts.Advertised {
		if l.Port == 0 {
			l.Port = ports[l.Name]
		}
		if !slices.ContainsFunc(b.advertised, func(a raft.Listener) bool { return a.Name == l.Name }) {
			b.advertised = append(b.advertised, raft.Listener{Name: l.Name, Host: l.Host, Port: int32(l.Port)})
		}
	}
	return nil
}

// openListeners returns the addresses where clients on other machines have all rights without a login.
func (b *Broker) openListeners() (open []string) {
	for _, l := range b.opts.Listeners {
		if b.conf.Open(l) {
			open = append(open, l.Address())
		}
	}
	return open
}

// checkPorts checks that the listeners can be opened, and closes them again, so that clients use other brokers until this
// one is ready. It must run before the broker registers: other nodes would rely on a broker that then fails to start.
func (b *Broker) checkPorts() error {
	for _, l := range b.opts.Listeners {
		tried, err := net.Listen("tcp", l.Address())
		if err == nil {
			err = tried.Close()
		}
		if err != nil {
			return fmt.Errorf("listener %s on %s: %w", l.Name, l.Address(), err)
		}
	}
	return nil
}

// listenerName returns the name of the open listener with an address.
func (b *Broker) listenerName(addr net.Addr) string {
	return b.opts.Listeners[slices.Index(b.addrs, addr)].Name
}

// endpoint returns the address of a broker for clients of a listener: the broker's advertised address with the same
// listener name (KIP-103). It returns nil if there is none, or if n is nil.
func (b *Broker) endpoint(n *raft.Broker, listener string) *raft.Listener {
	if n == nil {
		return nil
	}
	all := n.Listeners
	if n.ID == b.nodeID {
		all = b.advertised // a standalone broker does not register its addresses
	}
	if i := slices.IndexFunc(all, func(l raft.Listener) bool { return l.Name == listener }); i >= 0 {
		return &all[i]
	}
	return nil
}

// leaderFor returns the leader for an answer to a client of a listener. Without one, the error code is
// LEADER_NOT_AVAILABLE if there is no leader, or LISTENER_NOT_FOUND if the client cannot reach it.
func (b *Broker) leaderFor(img *raft.Image, p *raft.Partition, listener string) (int32, int16) {
	switch {
	case p.Leader == raft.NoLeader:
		return raft.NoLeader, errcode.LeaderNotAvailable
	case b.endpoint(img.Broker(p.Leader), listener) == nil:
		return raft.NoLeader, errcode.ListenerNotFound
	default:
		return p.Leader, errcode.None
	}
}

// absentForClients reports whether clients are told that a broker is not there. A broker in a controlled shutdown may end
// at any moment, before the controller fences it: only it still lists itself, so that no answer is without brokers.
func (b *Broker) absentForClients(n *raft.Broker) bool {
	return n.Fenced || n.ShuttingDown && n.ID != b.nodeID
}

// offlineReplicas returns the replicas of a partition on brokers that are absent, or that a client of a listener cannot
// reach.
func (b *Broker) offlineReplicas(img *raft.Image, p *raft.Partition, listener string) []int32 {
	offline := []int32{}
	for _, id := range p.Replicas {
		if n := img.Broker(id); b.endpoint(n, listener) == nil || b.absentForClients(n) {
			offline = append(offline, id)
		}
	}
	return offline
}

// controllerID returns the controller's id for a client of a listener. Every broker accepts admin requests, so another
// broker is returned if the controller has no such listener. While there is no controller it is this broker, whose answer
// reports that.
func (b *Broker) controllerID(img *raft.Image, listener string) int32 {
	first := []*raft.Broker{img.Broker(img.Controller.NodeID), img.Broker(b.nodeID)}
	if _, known := b.meta.Leader(); !known {
		first = first[1:]
	}
	for _, n := range append(first, img.SortedBrokers()...) {
		if b.endpoint(n, listener) != nil && !b.absentForClients(n) {
			return n.ID
		}
	}
	return raft.NoBroker
}
