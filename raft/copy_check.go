package raft

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"
)

// ErrCopyAdvertisesOriginal means that a node seems to be a copy, and would send its peers to the node that it was copied from.
var ErrCopyAdvertisesOriginal = errors.New("raft: this node seems to be a copy that still advertises the original's cluster port")

// copyLookupTimeout bounds the name lookup of checkCopy.
const copyLookupTimeout = 5 * time.Second

// checkCopy refuses a node whose peers have all moved, while it keeps an advertised address that does not lead to its listener. It
// must be called before the port is started, so it needs no lock.
func (f *formerAddresses) checkCopy(advertised string, listening net.Addr, peers []Peer) error {
	moved := 0
	for _, p := range peers {
		switch before, known := f.saved.Peers[p.NodeID]; {
		case before == p.Addr:
			return nil
		case known:
			moved++
		}
	}
	if moved == 0 || f.saved.Own != "" && f.saved.Own != advertised || !leadsElsewhere(advertised, listening) {
		return nil
	}
	return fmt.Errorf("%w: --peers has new addresses for all nodes, but %s does not lead to the listener %s. Set --raft-advertised-addr "+
		"(MILLRACE_RAFT_ADVERTISED_ADDR) to this copy's own address. If that address is forwarded to this node, delete %s",
		ErrCopyAdvertisesOriginal, advertised, listening, f.path)
}

// leadsElsewhere reports whether connections to an address are known to miss a TCP listener, unless they are forwarded.
func leadsElsewhere(address string, listening net.Addr) bool {
	own, isTCP := listening.(*net.TCPAddr)
	host, port, err := net.SplitHostPort(address)
	if !isTCP || err != nil {
		return false
	}
	if port != strconv.Itoa(own.Port) {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), copyLookupTimeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	return err == nil && !slices.ContainsFunc(ips, func(ip netip.Addr) bool {
		if own.IP.IsUnspecified() {
			return isLocal(ip)
		}
		return own.IP.Equal(ip.AsSlice())
	})
}

// isLocal reports whether an address belongs to this machine. It binds a socket, because the units allow no netlink, which the
// list of interfaces needs.
func isLocal(ip netip.Addr) bool {
	c, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip.Unmap(), 0)))
	return err == nil && c.Close() == nil
}
