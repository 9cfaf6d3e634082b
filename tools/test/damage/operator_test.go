package damage

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"millrace/internal/testkit/must"
)

var errPending = errors.New("some partitions are not ready")

// loss is a range of offsets that a repair says it has given up. If To is From, the end is unknown.
type loss struct {
	Topic     string
	Partition int32
	From, To  int64
	GoesOn    bool `json:"goes_on"`
}

// nodeDamage is what `cluster verify` prints about a node.
type nodeDamage struct {
	Node int32
	Left struct {
		Repair string
		List   []struct {
			Topic, Reason, Stuck string
			Partition            int32
		}
	}
	Compared struct {
		Differences []struct {
			Topic, Text string
			Partition   int32
		}
	}
}

// start starts damaged nodes. If one refuses, the operator runs the command that its last message names, once.
func (t *trial) start(nodes ...*node) {
	for _, n := range nodes {
		must.OK(t.t, n.Launch())
	}
	for _, n := range nodes {
		err := n.AwaitReady(t.t.Context())
		if err != nil && n.Alive() != nil {
			log := string(must.Get(os.ReadFile(n.LogFile)))
			t.repair(n, log[strings.LastIndex(log, "\ntime=")+1:])
			for _, p := range t.all {
				t.note(p, repaired)
			}
			err = n.Start(t.t.Context())
		}
		must.OK(t.t, err)
	}
}

var repairCommand = regexp.MustCompile(`millrace (log repair( --data-dir /[\w/,-]*\w| --[a-z-]+| [\w.-]+:\d+)*)`)

// repair runs the command that a message names on a stopped node, and accepts the loss.
func (t *trial) repair(n *node, message string) {
	named := repairCommand.FindStringSubmatch(message)
	if named == nil {
		t.t.Fatalf("node %d needs an operator, but names no command: %s", n.id, message)
	}
	args := append(strings.Fields(named[1]), "--accept-loss", "--json")
	if !slices.Contains(args, "--data-dir") {
		args = append(args, "--data-dir", n.dirs)
	}
	out, err := millrace(t.t.Context(), args...)
	must.OK(t.t, errors.Join(err, os.WriteFile(n.dir+"-repair.json", out, 0o600)))
	for reports := json.NewDecoder(bytes.NewReader(out)); reports.More(); {
		var report struct{ Lost []loss }
		must.OK(t.t, reports.Decode(&report))
		t.reported = append(t.reported, report.Lost...)
	}
}

// operate runs `cluster verify` until no damage is left. It repairs each node at most once, with the command that the report names.
func (t *trial) operate() {
	done := map[int32]bool{}
	for {
		left := t.verify()
		if len(left) == 0 {
			t.elect()
			return
		}
		n := t.node[left[0].Node-1]
		for _, d := range left[0].Left.List {
			p := partition{d.Topic, d.Partition}
			t.note(p, repaired)
			if done[n.id] {
				t.forbid(p, "node %d still has damage after its repair: %s: %s", n.id, d.Reason, d.Stuck)
			}
		}
		if done[n.id] {
			return
		}
		done[n.id] = true
		if t.healthy(t.t.Context()) == nil {
			t.t.Fatalf("there is no alarm, although node %d has damage", n.id)
		}
		t.stop(n)
		t.repair(n, left[0].Left.Repair)
		t.start(n)
	}
}

var electionCommand = regexp.MustCompile(`No node is known to have all their records: millrace (topic elect-leader \S+ --unclean( --partitions [\d,]+)?)`)

// elect runs the election that the status names after all replicas of a partition have given up records.
func (t *trial) elect() {
	if t.role != samePlace {
		return
	}
	_ = t.retry(func(ctx context.Context) error { // the judge finds the partitions that stay offline
		err := t.healthy(ctx)
		if named := electionCommand.FindStringSubmatch(fmt.Sprint(err)); named != nil {
			_, _ = millrace(ctx, append(strings.Fields(named[1]), "--bootstrap-servers", t.node[0].Kafka)...)
		}
		return err
	})
}

// verify waits until all damage has healed that must heal by itself, and returns the nodes that may ask for an operator.
func (t *trial) verify() (left []nodeDamage) {
	var unhealed map[partition]string
	err := t.retry(func(ctx context.Context) error {
		left, unhealed = nil, map[partition]string{}
		var report struct{ Nodes []nodeDamage }
		out, err := millrace(ctx, "cluster", "verify", "--json", "--admin-addr", t.node[0].Admin)
		if err == nil || json.Unmarshal(out, &report) != nil {
			return err
		}
		for _, n := range report.Nodes {
			for _, d := range n.Compared.Differences {
				// A repair that gives up a tombstone revives its key on the replicas that have not compacted yet. And one
				// replica's repair may find a batch in an old WAL file that the others have given up.
				p := partition{d.Topic, d.Partition}
				if (isCompacted(p.topic) || isInternal(p.topic)) && slices.ContainsFunc(t.reported, func(l loss) bool { return partition{l.Topic, l.Partition} == p }) {
					err = nil
				} else {
					unhealed[p] = "the replicas disagree, although no repair has given up records: " + d.Text
				}
			}
			for _, d := range n.Left.List {
				switch p := (partition{d.Topic, d.Partition}); {
				case t.role == standalone || t.lacksCopy(p):
					if left, err = append(left, n), nil; !slices.Contains(strings.Fields(n.Left.Repair), fmt.Sprintf("%s:%d", d.Topic, d.Partition)) {
						unhealed[p] = fmt.Sprintf("node %d names no repair: %s: %s", n.Node, d.Reason, d.Stuck)
					}
				case t.failed[p]:
					err = nil
				default:
					unhealed[p] = fmt.Sprintf("node %d does not heal by itself: %s: %s", n.Node, d.Reason, d.Stuck)
				}
			}
		}
		if len(unhealed) > 0 {
			return errPending
		}
		return err
	})
	for p, why := range unhealed {
		t.forbid(p, "%s", why)
	}
	if err != nil && len(unhealed) == 0 {
		t.t.Error(err)
	}
	return left
}
