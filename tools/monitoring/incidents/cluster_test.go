package incidents

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/process"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"golang.org/x/sys/unix"
)

const (
	token    = "token-of-prometheus"
	password = "password-of-admin"
)

// cluster is three secured nodes with a Prometheus. The topic orders has a producer and a group that keeps up.
type cluster struct {
	*prometheus
	t     *testing.T
	dir   string
	nodes process.Group
	loads sync.WaitGroup
}

// prepare skips a test that cannot run, and returns the broker's binary.
func prepare(t *testing.T) (binary string) {
	binary = os.Getenv("TEST_INCIDENTS")
	if binary == "" {
		t.Skip("takes minutes; make incidents runs it")
	}
	if _, err := exec.LookPath("prometheus"); err != nil {
		t.Skip("SKIPPED: Debian's package prometheus is not installed")
	}
	t.Parallel()
	return binary
}

func startCluster(t *testing.T) *cluster {
	return startClusterOn(t, prepare(t), newDisk(t), newDisk(t), newDisk(t))
}

func startClusterOn(t *testing.T, binary string, disks ...string) *cluster {
	c := &cluster{t: t, dir: t.TempDir()}
	certs := filepath.Join(c.dir, "certs")
	create := exec.Command(binary, "cert", "create", "--host", "127.0.0.1")
	create.Dir = c.dir
	must.Get(create.Output())
	addresses := must.Get(process.FreeAddresses(9))
	for i, disk := range disks {
		node := &process.Process{
			Binary: binary, ID: i + 1, Dir: disk, Kafka: addresses[3+i], Admin: addresses[6+i], Mode: process.BootstrapArgs(i+1, addresses[:3]), InSync: true,
			Args: []string{
				"--secure", "--certs", certs, "--admin-password-file", c.write("password", password), "--metrics-token-file", c.write(fmt.Sprint("token-", i+1), token),
				"--wal-bytes", "64MiB", "--ring-bytes", "32MiB", "--config", c.write("server.properties", settings),
			},
		}
		c.nodes = append(c.nodes, node)
	}
	t.Cleanup(c.stop)
	must.OK(t, c.nodes.Start(t.Context()))
	eventually.NoError(t, "the user admin", func() error { return c.client("setup").Ping(t.Context()) })
	c.createTopic("orders", "--partitions", "6")
	c.produce("shop", "orders", 100, 100*time.Millisecond, 0)
	billing := c.member("billing", "orders")
	c.repeat(0, func() { billing.PollFetches(t.Context()); _ = billing.CommitUncommittedOffsets(t.Context()) })
	c.prometheus = startPrometheus(t, c.nodes)
	return c
}

// newDisk mounts a filesystem in memory, so that neither the space nor the speed of the machine's disk raises an alert.
func newDisk(t *testing.T) (path string) {
	path = t.TempDir()
	if err := unix.Mount("tmpfs", path, "tmpfs", 0, "size=1g"); err != nil {
		t.Skip("SKIPPED: a tmpfs cannot be mounted: ", err)
	}
	t.Cleanup(func() { must.OK(t, unix.Unmount(path, unix.MNT_DETACH)) })
	return path
}

// settings make the offsets topic small, and let retention act at once.
const settings = "offsets.topic.num.partitions=3\nlog.retention.check.interval.ms=1000\n"

func (c *cluster) stop() {
	for _, n := range c.nodes {
		if !n.Running() {
			continue
		}
		if c.t.Failed() {
			c.t.Logf("%v:\n%s", n, n.LogTail())
		}
		must.OK(c.t, n.Kill())
	}
	c.loads.Wait()
}

// restart restarts the nodes in turn. It goes on when the monitoring shows that the last one is back.
func (c *cluster) restart() {
	for _, n := range c.nodes {
		must.Get(n.Terminate())
		must.OK(c.t, n.Start(c.t.Context()))
		c.await(fmt.Sprintf("min(timestamp(up)) > %d unless on () (millrace_brokers_fenced + millrace_cluster_partitions_under_replicated > 0)", time.Now().Unix()))
		c.awaitEvaluations(0)
	}
}

func (c *cluster) write(name, text string) (path string) {
	path = filepath.Join(c.dir, name)
	must.OK(c.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// run runs a command with the socket of node 1.
func (c *cluster) run(args ...string) (string, error) {
	n := c.nodes[0]
	return process.Output(c.t.Context(), n.Binary, append(args, "--data-dir", filepath.Join(n.Dir, "data"))...)
}

// awaitOutput repeats a command until it prints some texts, and returns that output.
func (c *cluster) awaitOutput(command string, texts ...string) (out string) {
	c.t.Helper()
	eventually.NoError(c.t, command, func() (err error) {
		out, err = c.run(strings.Fields(command)...)
		for _, text := range texts {
			if !strings.Contains(out, text) {
				return fmt.Errorf("no %q in:\n%s%v", text, out, err)
			}
		}
		return nil
	})
	return out
}

// asAdmin runs a command as a client.
func (c *cluster) asAdmin(args ...string) {
	c.t.Helper()
	file := c.write("admin.properties", fmt.Sprintf(`bootstrap.servers=%s
security.protocol=SASL_SSL
ssl.truststore.type=PEM
ssl.truststore.location=%s/certs/ca.pem
sasl.mechanism=SCRAM-SHA-512
sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password=%q;
`, c.nodes[0].Kafka, c.dir, password))
	_, err := process.Output(c.t.Context(), c.nodes[0].Binary, append(args, "--command-config", file)...)
	must.OK(c.t, err)
}

func (c *cluster) createTopic(args ...string) {
	c.asAdmin(append([]string{"topic", "create"}, args...)...)
}

func (c *cluster) client(id string, options ...kgo.Opt) *kgo.Client {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must.Get(os.ReadFile(filepath.Join(c.dir, "certs/ca.pem"))))
	client := must.Get(kgo.NewClient(append(options,
		kgo.SeedBrokers(c.nodes[0].Kafka, c.nodes[1].Kafka, c.nodes[2].Kafka), kgo.ClientID(id), kgo.WithContext(c.t.Context()),
		kgo.DialTLSConfig(&tls.Config{RootCAs: roots}), kgo.SASL(scram.Auth{User: "admin", Pass: password}.AsSha512Mechanism()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(time.Second))...))
	c.t.Cleanup(client.Close)
	return client
}

// member returns the only member of a group. It commits only when it is told to.
func (c *cluster) member(group, topic string) *kgo.Client {
	return c.client(group, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())
}

// repeat calls step with pauses between, until the test ends.
func (c *cluster) repeat(pause time.Duration, step func()) {
	c.loads.Go(func() {
		for ctx := c.t.Context(); ctx.Err() == nil; sleep(ctx, pause) {
			step()
		}
	})
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// produce sends a record after each pause, with a timestamp of some age, and does not wait for its result.
func (c *cluster) produce(id, topic string, bytes int, pause, age time.Duration) {
	client, value := c.client(id, kgo.MaxBufferedBytes(16<<20), kgo.RecordPartitioner(kgo.RoundRobinPartitioner())), make([]byte, bytes)
	c.repeat(pause, func() {
		client.Produce(c.t.Context(), &kgo.Record{Topic: topic, Value: value, Timestamp: time.Now().Add(-age)}, nil)
	})
}
