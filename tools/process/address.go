package process

import (
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"
)

// FreeAddresses uses these ports. They are below those that the kernel assigns to outgoing connections, so that no
// connection takes a broker's port while the broker is down.
const (
	portMin = 20000
	portMax = 32000
)

// portsTried counts from a random start, so that a process gives no port twice and rarely one that another process gives.
var portsTried = func() *atomic.Int32 {
	var n atomic.Int32
	n.Store(rand.Int32N(portMax - portMin))
	return &n
}()

// addressTries bounds the search for free ports.
const addressTries = 200

// FreeAddresses returns n different free ports of this machine's loopback address. It does not reserve them.
func FreeAddresses(n int) (addresses []string, err error) {
	for range addressTries {
		if len(addresses) == n {
			return addresses, nil
		}
		l, listenErr := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", portMin+portsTried.Add(1)%(portMax-portMin)))
		if listenErr != nil {
			err = listenErr
			continue
		}
		_ = l.Close() // it has accepted nothing
		addresses = append(addresses, l.Addr().String())
	}
	return nil, fmt.Errorf("no %d free ports: %w", n, err)
}
