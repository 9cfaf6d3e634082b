package compat

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// patience is the time limit for each thing that a migration waits for.
const patience = 6 * time.Minute

// sourceVersion is the version of the Kafka brokers that are mirrored.
const sourceVersion = "4.4.0"

// kafkaSettings are those of every Kafka broker that is the source of a mirror. The arguments are the node id, its roles, the
// controller's address, the data directory and the replication factor.
const kafkaSettings = `node.id=%d
process.roles=%s
controller.quorum.voters=1@%s
log.dirs=%s
default.replication.factor=%[5]d
offsets.topic.replication.factor=%[5]d
transaction.state.log.replication.factor=%[5]d
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
offsets.topic.num.partitions=3
transaction.state.log.num.partitions=3
transaction.state.log.min.isr=1
group.initial.rebalance.delay.ms=0
auto.create.topics.enable=false
log.cleaner.backoff.ms=500
log.cleaner.dedupe.buffer.size=8000000
log.index.size.max.bytes=100000
message.max.bytes=9000000
replica.fetch.max.bytes=9000000
`

// kafkaCluster is Apache Kafka. Node 1 is its only controller, so that the other two can be down together.
type kafkaCluster struct {
	t      *testing.T
	java   []string // the arguments of clients and tools
	broker []string // those of brokers
	nodes  []*kafkaNode
	addr   string
	admin  *kadm.Client
	gate   *gate
}

// kafkaNode has two listeners: addr for the test's clients, and outer for the mirror.
type kafkaNode struct {
	addr, outer, dir string
	program          *program
}

// newKafka starts n brokers. The listener OUTER has the protocol and lies behind a gate. settings are for all nodes.
func newKafka(t *testing.T, java []string, n int, protocol string, settings ...string) *kafkaCluster {
	t.Helper()
	k := &kafkaCluster{t: t, java: java, gate: new(gate)}
	k.broker = javaArguments(jars(t, "kafka-broker", "org.apache.kafka:kafka_2.13:"+sourceVersion))
	controller := freeAddress(t)
	for id := 1; id <= n; id++ {
		inner := freeAddress(t)
		node := &kafkaNode{addr: freeAddress(t), outer: k.gate.open(t, inner, protocol == "PLAINTEXT"), dir: t.TempDir()}
		roles, listeners := "broker", "PLAINTEXT://"+node.addr+",OUTER://"+inner
		if id == 1 {
			roles, listeners = "broker,controller", listeners+",CONTROLLER://"+controller
		}
		writeFile(t, node.file(), fmt.Sprintf(kafkaSettings, id, roles, controller, node.logs(), n)+strings.Join(append([]string{
			"listeners=" + listeners, "advertised.listeners=PLAINTEXT://" + node.addr + ",OUTER://" + node.outer,
			"listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,OUTER:" + protocol,
		}, settings...), "\n"))
		Run(t, javaRun, nil, "", "java", slices.Concat(k.broker, []string{"kafka.tools.StorageTool", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qg", "-c", node.file()})...)
		k.nodes = append(k.nodes, node)
		k.launch(id)
	}
	k.addr = k.nodes[0].addr
	k.admin = kadm.NewClient(franz(t, k.addr))
	for id := 1; id <= n; id++ {
		k.await(t, id)
	}
	return k
}

func (n *kafkaNode) file() string { return filepath.Join(n.dir, "server.properties") }
func (n *kafkaNode) logs() string { return filepath.Join(n.dir, "logs") }

func (k *kafkaCluster) launch(id int) {
	n := k.nodes[id-1]
	n.program = startProgram(k.t, "java", slices.Concat(k.broker, []string{"-Xmx512m", "kafka.Kafka", n.file()})...)
}

// await waits until a broker says that it is a live member.
func (k *kafkaCluster) await(t *testing.T, id int) {
	t.Helper()
	n := k.nodes[id-1]
	eventually.Within(t, patience, fmt.Sprint("Kafka's broker ", id), func(ctx context.Context) error {
		n.program.mustRun(t)
		client, err := kgo.NewClient(kgo.SeedBrokers(n.addr))
		if err != nil {
			return err
		}
		defer client.Close()
		m, err := kadm.NewClient(client).BrokerMetadata(ctx)
		return orElse(err, slices.Contains(m.Brokers.NodeIDs(), int32(id)), "it is not listed")
	})
}

func (k *kafkaCluster) kill(id int) { k.nodes[id-1].program.end(syscall.SIGKILL) }

func (k *kafkaCluster) restart(t *testing.T, id int) {
	t.Helper()
	k.launch(id)
	k.await(t, id)
}

// create creates a topic on all brokers. Settings are name=value.
func (k *kafkaCluster) create(t *testing.T, topic string, partitions int, settings ...string) {
	t.Helper()
	args := []string{"topic", "create", topic, "-p", fmt.Sprint(partitions), "-r", fmt.Sprint(len(k.nodes)), "-b", k.addr}
	for _, s := range settings {
		args = append(args, "--config", s)
	}
	millrace(t, args...)
	k.awaitISR(t, topic, len(k.nodes))
}

// awaitISR waits until all partitions of a topic have n replicas in sync.
func (k *kafkaCluster) awaitISR(t *testing.T, topic string, n int) {
	t.Helper()
	eventually.Within(t, patience, "the ISR of "+topic, func(ctx context.Context) error {
		m, err := k.admin.Metadata(ctx, topic)
		partitions := m.Topics[topic].Partitions.Sorted()
		short := slices.ContainsFunc(partitions, func(p kadm.PartitionDetail) bool { return len(p.ISR) != n || p.Leader < 0 })
		return orElse(err, len(partitions) > 0 && !short, "%+v", partitions)
	})
}

// program is a running process whose output is collected.
type program struct {
	cmd         *exec.Cmd
	stdin       *os.File
	out, errors syncedText
	ended       chan struct{}
	err         error // valid once ended is closed
}

type syncedText struct {
	mu   sync.Mutex
	text strings.Builder
}

func (s *syncedText) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.Write(p)
}

func (s *syncedText) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text.String()
}

// startProgram starts a process that is killed, with its children, at the end of the test.
func startProgram(t *testing.T, name string, args ...string) *program {
	t.Helper()
	in, stdin, err := os.Pipe()
	must.OK(t, err)
	p := &program{cmd: exec.Command(name, args...), stdin: stdin, ended: make(chan struct{})}
	p.cmd.Stdin, p.cmd.Stdout, p.cmd.Stderr = in, &p.out, &p.errors
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	must.OK(t, p.cmd.Start())
	must.OK(t, in.Close())
	go func() {
		p.err = p.cmd.Wait()
		close(p.ended)
	}()
	t.Cleanup(func() {
		p.end(syscall.SIGKILL)
		_ = stdin.Close() // the test may have closed it
		if text := p.errors.String(); t.Failed() && text != "" {
			t.Logf("%s %s:\n%s", filepath.Base(name), args[len(args)-1], tail([]byte(text), 2<<10))
		}
	})
	return p
}

// end sends a signal, and waits for the end of the process.
func (p *program) end(signal syscall.Signal) {
	select {
	case <-p.ended:
	default:
		_ = syscall.Kill(-p.cmd.Process.Pid, signal) // fails if it has just ended
		<-p.ended
	}
}

// finish closes the input, after which the process must end without an error.
func (p *program) finish(t *testing.T) {
	t.Helper()
	must.OK(t, p.stdin.Close())
	select {
	case <-p.ended:
		must.OK(t, p.err)
	case <-time.After(patience):
		t.Fatalf("%s has not ended", p.cmd.Path)
	}
}

func (p *program) mustRun(t *testing.T) {
	t.Helper()
	select {
	case <-p.ended:
		t.Fatalf("%s has ended: %v\n%s", p.cmd.Path, p.err, tail([]byte(p.errors.String()), 4<<10))
	default:
	}
}

// orElse returns err, or a new error unless ok.
func orElse(err error, ok bool, format string, args ...any) error {
	if err == nil && !ok {
		return fmt.Errorf(format, args...)
	}
	return err
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	must.OK(t, os.WriteFile(name, []byte(text), 0o700))
}
