package compat

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/powercut"
)

// Both topics lose their tails. Afterwards shortTopic stays below its old end, and regrownTopic grows beyond it.
const shortTopic, regrownTopic = "short", "regrown"

var cachingTopics = []string{shortTopic, regrownTopic}

// A standalone broker loses acknowledged records that consumers have read. The disk drops its flushes before the power is cut, so that
// the loss does not depend on hitting the moment before a flush. All consumers have auto.offset.reset=earliest.
func TestClientsGoOnAfterCachedRecordsAreLost(t *testing.T) {
	t.Parallel()
	if err := powercut.Available(); err != nil {
		t.Skipf("SKIPPED, NO RECORDS WERE LOST: %v", err)
	}
	interpreter, program := python(t, pythonPackages...), javaProgram(t, "Commanded", "org.apache.kafka:kafka-clients:"+kafkaVersion)
	s, disk := serverOnDisk(t)
	for _, topic := range cachingTopics {
		millrace(t, "topic", "create", topic, "--partitions", "1", "--config", "write.caching=true", "--bootstrap-servers", s.addr)
	}
	clients := commandedClients{
		commandedProgram(t, "java", "java", append(program, s.addr, "earliest")...),
		commandedProgram(t, "librdkafka", interpreter, "python/commanded.py", s.addr, "earliest"),
		commandedFranz(t, s.addr),
	}
	admin := kadm.NewClient(clientOf(t, s.addr))

	clients.consume("running")
	kept := clients.produce(s.addr, "first", 2, 2)
	clients.awaitCommits(admin, "running", kept)
	eventually.True(t, "both partitions to acknowledge from memory", func() bool { // they stop doing so while they are idle
		kept = clients.produce(s.addr, fmt.Sprint("kept", len(kept[shortTopic])), 1, 1)
		return cachingLogs(t, filepath.Join(s.dir, "data")) == len(cachingTopics)
	})
	disk.SetFaults(powercut.Faults{LieFsync: true})
	before := clients.produce(s.addr, "lost", 3, 3)
	commits := clients.awaitCommits(admin, "running", before)

	must.OK(t, disk.CutHard())
	must.OK(t, s.process.Kill())
	must.OK(t, disk.Stop())
	must.OK(t, disk.Start())
	disk.SetFaults(powercut.Faults{})
	s.start()
	for _, topic := range cachingTopics {
		if left := valuesOf(t, s.addr, topic); !slices.Equal(left, kept[topic]) {
			t.Fatalf("%s has %q after the crash, want %q", topic, left, kept[topic])
		}
	}
	after := clients.produce(s.addr, "later", 2, 5)

	// On another disk or shard the commits would have survived. These groups get them back, as the clients made them and without epochs.
	for _, c := range clients {
		must.OK(t, admin.CommitAllOffsets(within(t, patience), c.name+"-epoch", commits[c.name]))
		var bare kadm.Offsets
		commits[c.name].Each(func(o kadm.Offset) { bare.AddOffset(o.Topic, o.Partition, o.At, -1) })
		must.OK(t, admin.CommitAllOffsets(within(t, patience), c.name+"-bare", bare))
	}
	clients.consume("epoch")
	clients.consume("bare")
	clients.awaitLast(after, "running", "epoch", "bare")

	for _, c := range clients {
		for _, topic := range cachingTopics {
			later := after[topic][len(kept[topic]):]
			bare := after[topic] // the offset is out of range, so the consumer resets it
			if topic == regrownTopic {
				bare = after[topic][len(before[topic]):] // nothing shows the loss, so the consumer skips records
			}
			for group, want := range map[string][]string{"running": slices.Concat(before[topic], later), "epoch": later, "bare": bare} {
				got := c.said("read", c.name+"-"+group, topic)
				if c.name == "librdkafka" && group == "epoch" && slices.Equal(got, bare) {
					continue // it checks the epoch of its position when the leader epoch changes, but not that of a commit when it starts
				}
				if !slices.Equal(got, want) {
					t.Errorf("%s-%s has read %q from %s, want %q", c.name, group, got, topic, want)
				}
			}
		}
		t.Logf("%s has told the application: %q", c.name, c.said("notice"))
	}
}

// cachingLogs returns how many logs a data directory durably names as acknowledging from memory.
func cachingLogs(t *testing.T, dir string) int {
	var ids []uint64
	must.OK(t, json.Unmarshal(must.Get(os.ReadFile(filepath.Join(dir, "unflushed"))), &ids))
	folder := must.Get(os.Open(dir))
	must.OK(t, errors.Join(folder.Sync(), folder.Close()))
	return len(ids)
}

// serverOnDisk starts a standalone broker on a disk whose power can be cut.
func serverOnDisk(t *testing.T) (*server, *powercut.Disk) {
	disk, err := powercut.New(t.TempDir(), 2<<30)
	must.OK(t, err)
	must.OK(t, disk.Start())
	t.Cleanup(func() { must.OK(t, disk.Stop()) })
	s := &server{t: t, command: "standalone", addr: freeAddress(t), admin: freeAddress(t), dir: disk.Path()}
	_, port, _ := strings.Cut(s.addr, ":")
	s.args = slices.Concat([]string{"--kafka-port", port}, smallNode)
	t.Cleanup(s.stop)
	s.start()
	return s, disk
}

func valuesOf(t *testing.T, addr, topic string) (values []string) {
	for _, r := range records(t, addr, topic, kgo.ReadUncommitted()) {
		values = append(values, string(r.Value))
	}
	return values
}

// commanded is a client library with one idempotent producer and any number of group consumers. It takes the commands
// "produce TOPIC VALUE" and "consume GROUP TOPIC...". It responds with the lines "acked TOPIC VALUE", "read GROUP TOPIC VALUE",
// "notice GROUP TEXT" for an error after which a consumer goes on, and "failed TEXT".
type commanded struct {
	t       *testing.T
	name    string
	command func(words ...string)

	mu    sync.Mutex
	lines []string
}

func (c *commanded) say(words ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lines = append(c.lines, strings.Join(words, " "))
}

// said returns the rest of each line that begins with the words.
func (c *commanded) said(words ...string) (rests []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, line := range c.lines {
		if rest, ok := strings.CutPrefix(line, strings.Join(words, " ")+" "); ok {
			rests = append(rests, rest)
		}
	}
	return rests
}

// await waits for a line that begins with the words and ends with the value. A failure of the client ends the test.
func (c *commanded) await(value string, words ...string) {
	c.t.Helper()
	eventually.Within(c.t, patience, fmt.Sprint(c.name, " to say ", words, " ", value), func(context.Context) error {
		said := c.said(words...)
		return orElse(nil, slices.Contains(said, value) || c.said("failed") != nil, "it has said %q and %q", said, c.said("notice"))
	})
	if failures := c.said("failed"); failures != nil {
		c.t.Fatalf("%s has failed: %q", c.name, failures)
	}
}

func commandedProgram(t *testing.T, name, program string, args ...string) *commanded {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	must.OK(t, err)
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Stderr = log
	in, err := cmd.StdinPipe()
	must.OK(t, err)
	out, err := cmd.StdoutPipe()
	must.OK(t, err)
	must.OK(t, cmd.Start())
	c := &commanded{t: t, name: name, command: func(words ...string) {
		_, err := fmt.Fprintln(in, strings.Join(words, " "))
		must.OK(t, err)
	}}
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			c.say(lines.Text())
		}
		c.say("failed", fmt.Sprint("the program has ended: ", cmd.Wait()))
	})
	t.Cleanup(func() {
		reading.Wait()
		_ = log.Close() // only the program has written to it
		if t.Failed() {
			text, _ := os.ReadFile(log.Name()) // an unreadable log is not another failure
			t.Logf("the log of %s:\n%s", name, tail(text, 8<<10))
		}
	})
	return c
}

func commandedFranz(t *testing.T, addr string) *commanded {
	c, producer := &commanded{t: t, name: "franz-go"}, franz(t, addr)
	var polling sync.WaitGroup
	t.Cleanup(polling.Wait)
	c.command = func(words ...string) {
		if words[0] == "produce" {
			producer.Produce(t.Context(), &kgo.Record{Topic: words[1], Value: []byte(words[2])}, func(_ *kgo.Record, err error) {
				if err != nil {
					c.say("failed", err.Error())
					return
				}
				c.say("acked", words[1], words[2])
			})
			return
		}
		consumer := franz(t, addr, kgo.ConsumerGroup(words[1]), kgo.ConsumeTopics(words[2:]...), kgo.AutoCommitInterval(200*time.Millisecond),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		polling.Go(func() {
			for t.Context().Err() == nil {
				fetches := consumer.PollFetches(t.Context())
				fetches.EachError(func(_ string, _ int32, err error) { c.say("notice", words[1], err.Error()) })
				fetches.EachRecord(func(r *kgo.Record) { c.say("read", words[1], r.Topic, string(r.Value)) })
			}
		})
	}
	return c
}

type commandedClients []*commanded

// consume starts a consumer of each client, in the group NAME-GROUP.
func (all commandedClients) consume(group string) {
	for _, c := range all {
		c.command(append([]string{"consume", c.name + "-" + group}, cachingTopics...)...)
	}
}

// produce has each client write so many records to each topic, checks that they are stored once and in order, and returns the values
// of the whole topics.
func (all commandedClients) produce(addr, phase string, short, regrown int) map[string][]string {
	stored := map[string][]string{}
	for topic, count := range map[string]int{shortTopic: short, regrownTopic: regrown} {
		sent := map[*commanded][]string{}
		for _, c := range all {
			for i := range count {
				sent[c] = append(sent[c], fmt.Sprintf("%s-%s-%d", c.name, phase, i))
				c.command("produce", topic, sent[c][i])
			}
		}
		for _, c := range all {
			for _, value := range sent[c] {
				c.await(value, "acked", topic)
			}
		}
		stored[topic] = valuesOf(all[0].t, addr, topic)
		for _, c := range all {
			own := slices.DeleteFunc(slices.Clone(stored[topic]), func(v string) bool { return !strings.HasPrefix(v, c.name+"-"+phase) })
			if !slices.Equal(own, sent[c]) {
				c.t.Fatalf("%s has %q, want %q", topic, own, sent[c])
			}
		}
	}
	return stored
}

// awaitLast waits until the groups of each client have read the last of the stored values.
func (all commandedClients) awaitLast(stored map[string][]string, groups ...string) {
	for _, c := range all {
		for _, group := range groups {
			for topic, values := range stored {
				c.await(values[len(values)-1], "read", c.name+"-"+group, topic)
			}
		}
	}
}

// awaitCommits waits until the group of each client has committed the end of the stored values, and returns the commits by client.
func (all commandedClients) awaitCommits(admin *kadm.Client, group string, stored map[string][]string) map[string]kadm.Offsets {
	commits := map[string]kadm.Offsets{}
	for _, c := range all {
		eventually.Within(c.t, patience, "the commits of "+c.name, func(ctx context.Context) error {
			fetched, err := admin.FetchOffsets(ctx, c.name+"-"+group)
			commits[c.name] = fetched.Offsets()
			for topic, values := range stored {
				o, _ := fetched.Lookup(topic, 0)
				err = orElse(err, o.At == int64(len(values)), "%s is at offset %d of %d", topic, o.At, len(values))
			}
			return err
		})
	}
	return commits
}
