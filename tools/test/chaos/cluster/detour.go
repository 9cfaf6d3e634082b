package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Trouble describes a bad link. Packets keep their order.
type Trouble struct {
	Delay  time.Duration
	Jitter time.Duration // random additional delay of each packet, up to this
	Loss   float64       // share of the packets that are dropped, 0 to 1
}

// detour is the bad link of one node: the kernel redirects the packets that the node sends to a tap device instead of the
// bridge, and this process writes those that are not dropped to the bridge. netem would do the same, but not every kernel
// has it.
type detour struct {
	link    string // the node's device at the bridge
	tap     *os.File
	trouble Trouble
	held    chan packet
	wait    sync.WaitGroup
}

type packet struct {
	due   time.Time
	frame []byte
}

const (
	heldMax  = 1000 // packets; more are dropped, as in a router
	frameMax = 1 << 16
)

func newDetour(node int, t Trouble) (*detour, error) {
	d := &detour{link: fmt.Sprintf("veth%d", node), trouble: t, held: make(chan packet, heldMax)}
	name := fmt.Sprintf("detour%d", node)
	var err error
	if d.tap, err = openTap(name); err != nil {
		return nil, err
	}
	d.wait.Go(d.take)
	d.wait.Go(d.give)
	err = errors.Join(ip("link set "+name+" master br0"),
		ip("link set "+name+" type bridge_slave learning off flood off mcast_flood off"), // the bridge must find the node at its own link only
		ip("link set "+name+" up"),
		tc("qdisc add dev "+d.link+" clsact"),
		tc("filter add dev "+d.link+" ingress protocol all u32 match u32 0 0 action mirred egress redirect dev "+name))
	if err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

// openTap creates a tap device. The kernel removes it when the file is closed.
func openTap(name string) (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("/dev/net/tun: %w", err)
	}
	request, err := unix.NewIfreq(name)
	if err == nil {
		request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("tap device %s: %w", name, err), unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), name), nil
}

// take reads packets and queues them with the time to send them, until the device is closed.
func (d *detour) take() {
	defer close(d.held)
	frame := make([]byte, frameMax)
	for {
		n, err := d.tap.Read(frame)
		if err != nil {
			return
		}
		if rand.Float64() < d.trouble.Loss {
			continue
		}
		due := time.Now().Add(d.trouble.Delay + time.Duration(rand.Float64()*float64(d.trouble.Jitter)))
		select {
		case d.held <- packet{due, append([]byte(nil), frame[:n]...)}:
		default:
		}
	}
}

func (d *detour) give() {
	for p := range d.held {
		time.Sleep(time.Until(p.due))
		_, _ = d.tap.Write(p.frame) // a failed write is a lost packet
	}
}

// close restores the node's own link. Packets in the queue are lost.
func (d *detour) close() error {
	err := errors.Join(tc("qdisc del dev "+d.link+" clsact"), d.tap.Close())
	d.wait.Wait()
	return err
}
