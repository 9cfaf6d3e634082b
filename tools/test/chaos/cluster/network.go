package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
)

// The addresses of the load and of no node. They are inside the tool's own namespace and cannot conflict with others.
const (
	clientHost = "10.77.0.254"
	nobodyMAC  = "02:00:00:00:ff:ff"
)

// clusterPort is that of every node with a namespace.
const clusterPort = "9192"

func hostOf(node int) string { return fmt.Sprintf("10.77.0.%d", node) }
func macOf(node int) string  { return fmt.Sprintf("02:00:00:00:00:%02x", node) }

// Clients is the end of the connections to the load, where other ends are node ids.
const Clients = 254

// isolated is the environment variable that marks a process started by Isolate.
const isolated = "CHAOS_ISOLATED"

// NamespacesAvailable returns an error if this machine does not support network namespaces for nodes.
func NamespacesAvailable() error {
	if os.Geteuid() != 0 {
		return errors.New("network namespaces need root")
	}
	for _, tool := range []string{"ip", "nsenter"} {
		if _, err := exec.LookPath(tool); err != nil {
			return err
		}
	}
	cmd := exec.Command("ip", "link", "add", "probe0", "type", "veth", "peer", "name", "probe1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("a veth pair in a namespace of its own: %w: %s", err, out)
	}
	return nil
}

// Isolate runs this program again in a new network namespace, and returns its exit code with ok set. In that second
// process, Isolate returns with ok unset, and the caller must continue. The kernel removes everything in the namespace
// when the process ends.
func Isolate() (code int, ok bool, err error) {
	if os.Getenv(isolated) != "" {
		return 0, false, nil
	}
	self, err := os.Executable()
	if err != nil {
		return 0, false, err
	}
	cmd := exec.Command(self, os.Args[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.Env = append(os.Environ(), isolated+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGTERM}
	err = cmd.Run()
	var ended *exec.ExitError
	if errors.As(err, &ended) {
		return ended.ExitCode(), true, nil
	}
	return 0, true, err
}

// network connects the nodes, each in its own namespace, with a bridge in the namespace of this process. It is safe for
// concurrent use.
type network struct {
	prefix string
	nodes  int

	mu   sync.Mutex
	cuts map[way]int // number of cuts of each direction
}

// way is one direction of the connection between two ends.
type way struct{ from, to int }

func newNetwork(nodes int) (*network, error) {
	if os.Getenv(isolated) == "" {
		return nil, errors.New("BUG: namespaces are for a process that Isolate has started")
	}
	n := &network{prefix: fmt.Sprintf("mrchaos-%d-", os.Getpid()), nodes: nodes, cuts: map[way]int{}}
	if err := n.build(); err != nil {
		return nil, errors.Join(err, n.close())
	}
	return n, nil
}

func (n *network) namespace(node int) string { return fmt.Sprintf("%s%d", n.prefix, node) }

func (n *network) build() error {
	script := []string{
		"link set lo up", "link add br0 type bridge", "link set br0 address " + macOf(Clients),
		"addr add " + clientHost + "/24 dev br0", "link set br0 up",
	}
	for node := 1; node <= n.nodes; node++ {
		ns := n.namespace(node)
		script = append(script, "netns add "+ns,
			fmt.Sprintf("link add veth%d type veth peer name eth0 address %s netns %s", node, macOf(node), ns),
			fmt.Sprintf("link set veth%d master br0", node), fmt.Sprintf("link set veth%d up", node),
			fmt.Sprintf("-n %s addr add %s/24 dev eth0", ns, hostOf(node)),
			fmt.Sprintf("-n %s link set lo up", ns), fmt.Sprintf("-n %s link set eth0 up", ns))
	}
	for _, line := range script {
		if err := ip(line); err != nil {
			return err
		}
	}
	for from := range n.ends() {
		for to := range n.ends() {
			if from != to {
				if err := n.set(way{from, to}, false); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// ends yields the node ids and Clients.
func (n *network) ends() func(func(int) bool) {
	return func(yield func(int) bool) {
		for node := 1; node <= n.nodes; node++ {
			if !yield(node) {
				return
			}
		}
		yield(Clients)
	}
}

// set sets the neighbour entry of one end for the other: its real MAC address, or an unused one if the connection is cut.
func (n *network) set(w way, cut bool) error {
	host, mac := hostOf(w.to), macOf(w.to)
	if cut {
		mac = nobodyMAC
	}
	if w.from == Clients {
		return ip(fmt.Sprintf("neigh replace %s lladdr %s dev br0 nud permanent", host, mac))
	}
	return ip(fmt.Sprintf("-n %s neigh replace %s lladdr %s dev eth0 nud permanent", n.namespace(w.from), host, mac))
}

// Cut drops everything that one end sends to another. An end is a node id or Clients. Each Cut must be reverted by one
// Mend.
func (n *network) Cut(from, to int) error {
	w := way{from, to}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cuts[w]++
	return n.set(w, true)
}

// Mend reverts a Cut.
func (n *network) Mend(from, to int) error {
	w := way{from, to}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cuts[w]--; n.cuts[w] > 0 {
		return nil
	}
	return n.set(w, false)
}

// Unplug sets the link of a node down.
func (n *network) Unplug(node int) error { return ip(fmt.Sprintf("link set veth%d down", node)) }

// Plug sets the link up again. The node has kept its address, but lost its neighbour entries.
func (n *network) Plug(node int) error {
	if err := ip(fmt.Sprintf("link set veth%d up", node)); err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	var errs []error
	for to := range n.ends() {
		if to != node {
			errs = append(errs, n.set(way{node, to}, n.cuts[way{node, to}] > 0))
		}
	}
	return errors.Join(errs...)
}

// Throttle limits what a node sends and receives to kbit per second; 0 removes the limit.
func (n *network) Throttle(node, kbit int) error {
	return n.shape(node, kbit, "burst 64kb latency 500ms")
}

// Limit is Throttle with the short queue of a healthy link, in which heartbeats hardly wait.
func (n *network) Limit(node, kbit int) error { return n.shape(node, kbit, "burst 256kb latency 20ms") }

func (n *network) shape(node, kbit int, queue string) error {
	verb, limit := "replace", fmt.Sprintf(" tbf rate %dkbit %s", kbit, queue)
	if kbit == 0 {
		verb, limit = "del", ""
	}
	return errors.Join(tc(fmt.Sprintf("-n %s qdisc %s dev eth0 root%s", n.namespace(node), verb, limit)),
		tc(fmt.Sprintf("qdisc %s dev veth%d root%s", verb, node, limit)))
}

// narrowMTU is the largest packet that a narrow link passes, in bytes. Heartbeats are smaller.
const narrowMTU = 1000

// Narrow drops the large packets between a node and the other nodes without a notice, as a switch with a wrong MTU does, or
// ends that. Clients are spared, because both ends of their connections are told the MTU.
func (n *network) Narrow(node int, narrow bool) error {
	verb, mtu := "replace", narrowMTU
	if !narrow {
		verb, mtu = "del", 1500
	}
	var errs []error
	for other := 1; other <= n.nodes && narrow; other++ { // a packet that the kernel has not segmented yet passes any MTU
		errs = append(errs, ip(fmt.Sprintf("-n %s link set eth0 gso_max_segs 1", n.namespace(other))))
	}
	route := fmt.Sprintf(" mtu %d advmss %d", narrowMTU, narrowMTU-100)
	return errors.Join(errors.Join(errs...),
		ip(fmt.Sprintf("-n %s route %s %s/32 dev eth0%s", n.namespace(node), verb, clientHost, route)),
		ip(fmt.Sprintf("route %s %s/32 dev br0%s", verb, hostOf(node), route)),
		ip(fmt.Sprintf("link set veth%d mtu %d", node, mtu)))
}

// ClosePort drops what the other nodes send to the cluster port of a node, as a firewall does, or ends that. The
// connections that the node opens itself keep working.
func (n *network) ClosePort(node int, closed bool) error {
	verb := "add"
	if !closed {
		verb = "del"
	}
	var errs []error
	for other := 1; other <= n.nodes; other++ {
		if other != node {
			errs = append(errs, ip(fmt.Sprintf("-n %s rule %s to %s ipproto tcp dport %s blackhole", n.namespace(other), verb, hostOf(node), clusterPort)))
		}
	}
	return errors.Join(errs...)
}

// close removes the namespaces. The kernel removes the bridge when this process ends.
func (n *network) close() error {
	var errs []error
	for node := 1; node <= n.nodes; node++ {
		if _, err := os.Stat("/run/netns/" + n.namespace(node)); err == nil {
			errs = append(errs, ip("netns del "+n.namespace(node)))
		}
	}
	return errors.Join(errs...)
}

// ip runs ip(8), tc runs tc(8).
func ip(line string) error { return run("ip", line) }
func tc(line string) error { return run("tc", line) }

func run(name, line string) error {
	if out, err := exec.Command(name, strings.Fields(line)...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, line, err, out)
	}
	return nil
}
