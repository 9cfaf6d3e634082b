package damage

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/must"
)

// cellOf returns the cell that has damaged a partition, or nil.
func (t *trial) cellOf(p partition) *cell {
	for _, c := range t.cells {
		if c.partitions == nil || c.partitions[0] == p {
			return c
		}
	}
	return nil
}

func (t *trial) note(p partition, o outcome) {
	if c := t.cellOf(p); c != nil {
		c.outcome = max(c.outcome, o)
	}
}

// forbid reports the first forbidden outcome of a partition.
func (t *trial) forbid(p partition, format string, args ...any) {
	if !t.failed[p] {
		t.failed[p] = true
		t.note(p, forbidden)
		t.t.Errorf("%v: %s [%v]", p, fmt.Sprintf(format, args...), t.cellOf(p))
	}
}

// judged returns the partitions that have not failed yet.
func (t *trial) judged() []partition {
	return slices.DeleteFunc(slices.Clone(t.all), func(p partition) bool { return t.failed[p] })
}

// gone reports whether no intact copy of an offset exists. The store has all records of the tiered topic.
func (t *trial) gone(p partition, offset int64) bool {
	return p.topic != tiered && bits.OnesCount(t.destroyed[p][offset]) == len(t.layouts)
}

func (t *trial) lacksCopy(p partition) bool {
	for offset := range t.destroyed[p] {
		if t.gone(p, offset) {
			return true
		}
	}
	return false
}

func (t *trial) wasReported(p partition, offset int64) bool {
	return slices.ContainsFunc(t.reported, func(l loss) bool {
		return partition{l.Topic, l.Partition} == p && offset >= l.From && (offset < l.To || !l.GoesOn)
	})
}

// compare returns the offsets that a consumer misses, or an error if it has got a wrong record. Compaction may have removed
// a record with a successor, and a tombstone together with all records of its key.
func compare(topic string, want map[int64]record, got []*kgo.Record) (missing []int64, err error) {
	seen, keys, newest := map[int64]bool{}, map[string]bool{}, map[string]int64{}
	for offset, r := range want {
		newest[r.key] = max(newest[r.key], offset)
	}
	for _, r := range got {
		if _, known := newest[string(r.Key)]; known && topic == transactions && r.Offset >= int64(len(want)) {
			continue // a coordinator whose log has lost records fences its producers
		}
		if want[r.Offset] != recordOf(r) {
			return nil, fmt.Errorf("offset %d has a record that was not committed there: %.30q", r.Offset, r.Value)
		}
		seen[r.Offset], keys[string(r.Key)] = true, true
	}
	for _, offset := range slices.Sorted(maps.Keys(want)) {
		r := want[offset]
		if obsolete := isCompacted(topic) && (offset < newest[r.key] || r.tombstone && !keys[r.key]); !seen[offset] && !obsolete {
			missing = append(missing, offset)
		}
	}
	return missing, nil
}

// judgeReading returns an error unless a consumer has got all records but those that are gone and were reported.
func (t *trial) judgeReading(p partition, r *reading) error {
	if r.err != nil {
		return r.err
	}
	missing, err := compare(p.topic, t.acknowledged[p], r.records)
	for _, offset := range missing {
		switch {
		case !t.wasReported(p, offset):
			return fmt.Errorf("offset %d is missing without a report (%d are missing)", offset, len(missing))
		case !t.gone(p, offset):
			return fmt.Errorf("offset %d was given up, although a copy was intact (%d are missing)", offset, len(missing))
		}
		t.note(p, lost)
	}
	return err
}

// judgeConsumers reads before any check has run.
func (t *trial) judgeConsumers() {
	for p, r := range t.read(t.judged(), 0) {
		if p.topic == diverged { // as in Kafka, a consumer that changes replicas can miss a tombstone after delete.retention.ms
			r.records = slices.DeleteFunc(r.records, func(r *kgo.Record) bool { return t.acknowledged[p][r.Offset+keyDistance].tombstone })
		}
		if err := t.judgeReading(p, r); err != nil {
			t.forbid(p, "before any check: %v", err)
		}
	}
}

// judgeReplica makes a node the leader of everything, and reads all records and the groups' offsets.
func (t *trial) judgeReplica(id int32) {
	for p, r := range t.read(t.judged(), id) {
		if err := t.judgeReading(p, r); err != nil {
			t.forbid(p, "node %d: %v", id, err)
		}
	}
	if id == 1 {
		t.judgeGroups()
	}
}

// judgeGroups allows as many groups to lose their offsets as their partition has lost records.
func (t *trial) judgeGroups() {
	open := slices.DeleteFunc(slices.Collect(maps.Keys(t.groups)), func(name string) bool { return t.failed[t.groups[name]] })
	forgotten := map[partition]int{}
	err := t.retry(func(ctx context.Context) error {
		responses := t.admin.FetchManyOffsets(ctx, open...)
		open = slices.DeleteFunc(open, func(name string) bool {
			r := responses[name]
			if o, _ := r.Fetched.Lookup(plain, 0); r.Err == nil && o.At != groupOffset {
				forgotten[t.groups[name]]++
			}
			return r.Err == nil
		})
		return responses.Error()
	})
	for _, name := range open {
		t.forbid(t.groups[name], "the coordinator does not respond: %v", err)
	}
	for p, n := range forgotten {
		if !t.lacksCopy(p) || n > len(t.destroyed[p]) {
			t.forbid(p, "%d groups have lost their offsets", n)
		}
	}
}

// judgeAppends writes to every partition. An offset may be used again only if nothing was left of its record, and the repair has said so.
func (t *trial) judgeAppends() {
	var pending []partition
	err := t.retry(func(ctx context.Context) (err error) {
		pending, err = t.lead(ctx, t.judged(), on(1))
		return err
	})
	for _, p := range pending {
		t.forbid(p, "the partition does not recover: %v", err)
	}
	records := t.produce(t.connect(), slices.DeleteFunc(t.judged(), func(p partition) bool { return isInternal(p.topic) }), 1000)
	for _, r := range records {
		p := partition{r.Topic, r.Partition}
		if _, used := t.acknowledged[p][r.Offset]; used && !(p.topic == recent && t.gone(p, r.Offset) && t.wasReported(p, r.Offset)) {
			t.forbid(p, "offset %d is used again", r.Offset)
		}
	}
	t.acknowledged.add(records)
}

// judgeDirectories wants a healthy status, and no damage in any directory.
func (t *trial) judgeDirectories() {
	if !t.t.Failed() {
		t.require("a healthy cluster", t.healthy)
	}
	t.stop(t.node...)
	if n := t.node[0]; t.role == standalone && len(n.glob("shard-000/wal-*.damaged")) > 0 { // a single copy keeps such a file until a repair
		advice, _ := millrace(t.t.Context(), "log", "check", "--data-dir", n.dirs)
		t.repair(n, string(advice))
		t.note(partition{}, repaired)
		t.start(n)
		t.judgeReplica(1)
		t.stop(n)
	}
	for _, n := range t.node {
		var report struct {
			Problems []struct{ File, Log, Reason string }
		}
		out, err := millrace(t.t.Context(), "log", "check", "--json", "--data-dir", n.dirs)
		if json.NewDecoder(bytes.NewReader(out)).Decode(&report) != nil || len(report.Problems) == 0 {
			must.OK(t.t, err)
		}
		for _, problem := range report.Problems {
			of := partition{topic: "no partition"}
			for _, p := range t.all {
				if problem.Log == p.String() || strings.HasPrefix(problem.File, "logs/"+p.String()+".") {
					of = p
				}
			}
			t.forbid(of, "log check finds damage on node %d: %s: %s", n.id, problem.File, problem.Reason)
		}
	}
}
