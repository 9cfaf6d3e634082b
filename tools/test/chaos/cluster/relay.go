package cluster

import (
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// relayDelayMax is the longest time for which a relay holds a Produce request.
const relayDelayMax = 300 * time.Millisecond

// relay passes the connections of clients on to a node until l is closed. It spreads Produce requests out in time, so that a
// fault can begin or end between batches that a producer has sent together. It drops and reorders nothing.
func relay(l net.Listener, node string, seed uint64) {
	for number := uint64(0); ; number++ {
		client, err := l.Accept()
		if err != nil {
			return
		}
		go relayConnection(client, node, rand.New(rand.NewPCG(seed, number)))
	}
}

// relayConnection serves one connection. An error on either side closes both, which is how the client learns of it.
func relayConnection(client net.Conn, address string, random *rand.Rand) {
	defer func() { _ = client.Close() }()
	node, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	go func() {
		relayRequests(node, client, random)
		_ = node.Close()
	}()
	_, _ = io.Copy(client, node)
}

// relayRequests copies requests until an error, and delays half of the Produce requests.
func relayRequests(node io.Writer, client io.Reader, random *rand.Rand) {
	for {
		var head [6]byte // size and API key
		if _, err := io.ReadFull(client, head[:]); err != nil {
			return
		}
		if kmsg.Key(binary.BigEndian.Uint16(head[4:])) == kmsg.Produce && random.IntN(2) == 0 {
			time.Sleep(time.Duration(random.Int64N(int64(relayDelayMax))))
		}
		if _, err := node.Write(head[:]); err != nil {
			return
		}
		if _, err := io.CopyN(node, client, int64(binary.BigEndian.Uint32(head[:]))-2); err != nil {
			return
		}
	}
}

// addRelay starts a relay in front of a node on loopback, and makes the node advertise it.
func (c *Cluster) addRelay(n *Node, address string, seed uint64) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	c.relays = append(c.relays, l)
	_, port, _ := net.SplitHostPort(address) // Listen has accepted it
	n.AddArgs("--advertised-port", port)
	go relay(l, n.Kafka, seed)
	return nil
}
