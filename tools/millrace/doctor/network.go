package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"syscall"
	"time"

	"millrace/internal/dial"
)

// backlogWanted is the length of a listen queue that is enough when all clients reconnect at once.
const backlogWanted = 1024

func networkCheck(_ context.Context, o Options) []Finding {
	var findings []Finding
	for _, address := range o.Addresses {
		l, err := net.Listen("tcp", address)
		switch {
		case err == nil:
			_ = l.Close() // listening has shown that the address is free
			findings = append(findings, good("network", "%s is free", address))
		case errors.Is(err, syscall.EADDRINUSE):
			findings = append(findings, note("network", address+" is in use", "by a broker that runs already? Otherwise choose other ports with --kafka-port, --admin-addr and --raft-addr"))
		default:
			findings = append(findings, bad("network", fmt.Sprintf("%s: %v", address, err), "--bind-addr chooses another"))
		}
	}
	if n, err := strconv.Atoi(readWord("/proc/sys/net/core/somaxconn")); err == nil && n < backlogWanted {
		findings = append(findings, note("network", fmt.Sprintf("at most %d connections may wait to be accepted", n), fmt.Sprintf("sysctl -w net.core.somaxconn=%d", backlogWanted)))
	}
	return findings
}

// socketBufferWanted holds the 8 MiB that a leader may have in flight on one connection, and the kernel's bookkeeping for them.
const socketBufferWanted = 16 << 20

// buffersCheck checks whether the kernel lets a connection between nodes use the whole window of replication.
func buffersCheck(_ context.Context, o Options) (findings []Finding) {
	if len(o.Peers) == 0 {
		return nil
	}
	for _, name := range []string{"tcp_wmem", "tcp_rmem"} {
		findings = append(findings, bufferFindings("net.ipv4."+name, readWord("/proc/sys/net/ipv4/"+name))...)
	}
	return findings
}

// bufferFindings judges a kernel setting that has the smallest, the initial and the largest size of a socket's buffer.
func bufferFindings(setting, value string) []Finding {
	var least, initial, most int
	if _, err := fmt.Sscan(value, &least, &initial, &most); err != nil || most >= socketBufferWanted {
		return nil
	}
	return []Finding{note("network",
		fmt.Sprintf("%s limits a connection to less than %.1f MiB per round trip, which can slow replication between distant nodes", setting, float64(most)/(1<<20)),
		fmt.Sprintf("sysctl -w %s='%d %d %d'", setting, least, initial, socketBufferWanted))}
}

// peerTimeout is how long a peer may take to accept a connection.
const peerTimeout = 2 * time.Second

// peersCheck checks whether the cluster ports of the other nodes accept connections, and how long that takes. Every
// acknowledgement with acks=all waits for such a round trip.
func peersCheck(ctx context.Context, o Options) []Finding {
	findings := make([]Finding, len(o.Peers))
	var asking sync.WaitGroup
	for i, addr := range o.Peers {
		asking.Go(func() {
			host, _, _ := net.SplitHostPort(addr) // the dial reports the error
			asked := time.Now()
			dial.System.Await(ctx, host)
			began := time.Now()
			conn, err := dial.Dialer{Timeout: peerTimeout, Grace: time.Nanosecond}.DialContext(ctx, "tcp", addr)
			switch lookup := began.Sub(asked); {
			case err == nil && lookup > peerTimeout:
				_ = conn.Close() // connecting has shown that the port is open
				findings[i] = weak("cluster", fmt.Sprintf("%s accepts connections, but the look-up of its name took %v", addr, lookup.Round(time.Second)), "does each name server in /etc/resolv.conf respond?")
			case err == nil:
				took := time.Since(began)
				_ = conn.Close() // connecting has shown that the port is open
				findings[i] = good("cluster", "%s accepts connections, within %v", addr, took.Round(10*time.Microsecond))
			case errors.Is(err, syscall.ECONNREFUSED):
				findings[i] = note("cluster", addr+" can be reached, and nothing listens there", "start that node; the order does not matter")
			default:
				findings[i] = weak("cluster", fmt.Sprintf("%s cannot be reached: %v", addr, err), "is the name right, and the port open between the nodes? --peers")
			}
		})
	}
	asking.Wait()
	return findings
}
