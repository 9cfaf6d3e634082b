package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"millrace/internal/testkit/keptload"
	"millrace/tools/test/chaos/cluster"
	"millrace/tools/test/chaos/fault"
	"millrace/tools/test/chaos/history"
	"millrace/tools/test/chaos/load"
	"millrace/tools/test/chaos/replicas"
)

// Timeouts after all faults have been reverted.
const (
	progressTimeout = 30 * time.Second
	drainTimeout    = 60 * time.Second // until all records are answered
	catchUpTimeout  = 60 * time.Second // without progress of consumers that have not reached the end
)

// errBroken is returned if the checker has found violations. They are in the log.
var errBroken = errors.New("promises were broken")

// errNothingFound is returned if a negative control found no violation.
var errNothingFound = errors.New("the cluster was expected to break a promise, and nothing was found")

// run runs a cluster with faults and checks it.
func run(ctx context.Context, o options) (err error) {
	dir, err := os.MkdirTemp(o.dir, "chaos-")
	if err != nil {
		return err
	}
	recorder, err := history.NewRecorder(filepath.Join(dir, "history"))
	if err != nil {
		return err
	}
	o.log.Info("chaos", "seed", o.seed, "dir", dir, "nodes", o.nodes, "network", o.network, "disks", o.disks)
	t := &test{o: o, dir: dir, recorder: recorder}
	watching, stopWatching := context.WithCancel(ctx)
	go t.watchStandstill(watching)
	finished, failed := t.attempt(ctx)
	stopWatching()
	err = t.verdict(finished, failed)
	if err == nil && !o.keep {
		return os.RemoveAll(dir)
	}
	o.log.Info("kept for a look", "dir", dir)
	return err
}

// test is the state of one run.
type test struct {
	o        options
	dir      string
	recorder *history.Recorder
	cluster  *cluster.Cluster
	store    *objectStore // nil without -tiered
	admin    *kadm.Client
	target   *load.Target
	prober   *load.Prober
	auditor  *load.Auditor
	foreign  *os.File // log of the clients with other libraries

	producers []*load.Producer
	readers   []reader
	members   []*load.Member
	lists     lists
	damage    fault.Damage
	walDamage fault.WAL
	isStuck   bool
	caching   bool // see setCaching

	stoodStill atomic.Bool
	late       atomic.Int64 // see lateness
}

// reader is a consumer without a group, which reads all partitions.
type reader interface{ Position(history.Where) int64 }

// attempt executes the run. finished is set if all records have been read at the end.
func (t *test) attempt(ctx context.Context) (finished bool, err error) {
	if t.o.keptFiles {
		flags, err := keptload.Flags(t.dir)
		if err != nil {
			return false, err
		}
		t.o.args = append(flags, t.o.args...)
	}
	if t.o.tiered {
		var flags []string
		if t.store, flags, err = startStore(t.dir); err != nil {
			return false, err
		}
		defer t.store.kill()
		t.o.args = append(flags, t.o.args...)
	}
	t.cluster, err = cluster.New(cluster.Options{
		Binary: t.o.binary, Other: t.o.other, Dir: t.dir, Nodes: t.o.nodes, Racks: t.o.racks, Namespaces: t.o.network,
		Disks: t.o.disks, LogDisk: t.o.logDisk, DataDirs: t.o.dataDirs,
		Relays: t.o.idempotence && !t.o.network, Seed: t.o.seed, Args: t.o.args,
	})
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, t.cluster.Close()) }()
	defer t.alarms()
	if t.foreign, err = os.Create(filepath.Join(t.dir, "clients.log")); err != nil {
		return false, err
	}
	defer func() { _ = t.foreign.Close() }()
	if err := t.cluster.Start(ctx); err != nil {
		return false, err
	}
	if t.admin, err = connect(t.cluster); err != nil {
		return false, err
	}
	defer t.admin.Close()
	if err := createTopics(ctx, t.admin, t.o); err != nil {
		return false, err
	}
	if _, err := inSync(ctx, t.admin, append(t.o.topicNames(), listsTopic.name)...); err != nil {
		return false, fmt.Errorf("new topics: %w", err)
	}
	t.target = &load.Target{Seeds: t.cluster.Seeds(), Topics: t.o.topicNames(), Partitions: int32(t.o.partitions), Recorder: t.recorder}
	t.target.Standalone = t.o.nodes == 1 && !t.o.lie // new topics on a lying disk could damage the filesystem, not only records
	t.prober, t.auditor = &load.Prober{Target: t.target}, &load.Auditor{Target: t.target}
	if err := t.addLists(ctx); err != nil {
		return false, err
	}
	if t.o.caches() {
		t.recorder.Add(history.Event{Kind: history.Caching, Text: cachingTopic})
	}
	if err := t.setCaching(ctx, true); err != nil {
		return false, err
	}
	if t.o.balance {
		if err := t.startBalancing(ctx); err != nil {
			return false, err
		}
	}
	return t.play(ctx)
}

// play starts the load, injects the faults, waits until the cluster has recovered, and reads everything.
func (t *test) play(ctx context.Context) (finished bool, err error) {
	// Producers stop, and members stop leaving their groups, when loading ends. Everything else stops when working ends.
	working, stopWorking := context.WithCancel(ctx)
	defer stopWorking()
	loading, stopLoading := context.WithCancel(working)
	defer stopLoading()
	producing, consuming, err := t.startLoad(loading, working)
	if err != nil {
		return false, err
	}
	defer consuming.Wait()
	defer producing.Wait()
	defer stopWorking()

	if err := t.breakThings(ctx); err != nil {
		return false, err
	}
	if t.isStuck || t.broken() && !t.o.negative() {
		return false, nil
	}
	if err := t.heal(ctx); err != nil || t.isStuck {
		return false, err
	}
	if t.o.damage {
		t.awaitHealing(ctx)
		defer func() { err = errors.Join(err, t.countDamage()) }()
	}
	stopLoading()
	t.drain(ctx, producing)
	ends, err := t.ends(ctx)
	if err != nil {
		return false, fmt.Errorf("newest offsets after healing: %w", err)
	}
	t.catchUp(ctx, ends)
	stopWorking()
	producing.Wait()
	consuming.Wait()
	if t.o.tiered {
		if err := t.awaitTiering(ctx); err != nil {
			return false, err
		}
	}
	if ends, err = t.readAll(ctx); err != nil {
		return false, fmt.Errorf("the last reading: %w", err)
	}
	return true, t.compare(ctx, ends)
}

// ends returns the end offsets of all partitions of the load.
func (t *test) ends(ctx context.Context) (map[history.Where]int64, error) {
	ends, err := t.target.Ends(ctx)
	if err != nil || t.lists.target == nil {
		return ends, err
	}
	more, err := t.lists.target.Ends(ctx)
	maps.Copy(ends, more)
	return ends, err
}

// readAll reads all partitions from start to end and returns their end offsets.
func (t *test) readAll(ctx context.Context) (map[history.Where]int64, error) {
	ends, err := load.Last(ctx, t.target)
	if err != nil || t.lists.target == nil {
		return ends, err
	}
	ofLists, err := t.lists.target.Ends(ctx)
	if err != nil {
		return nil, err
	}
	maps.Copy(ends, ofLists)
	return ends, load.LastOfLists(ctx, t.lists.target, ofLists)
}

// membersOfGroup is the number of members of each group.
const membersOfGroup = 3

// startLoad starts all clients.
func (t *test) startLoad(loading, working context.Context) (producing, consuming *sync.WaitGroup, err error) {
	producing, consuming = &sync.WaitGroup{}, &sync.WaitGroup{}
	for i := range t.o.producers {
		rate, size := t.o.rate, t.o.size
		if t.o.bulk && i == 0 {
			rate, size = bulkRate, bulkSize
		}
		p, err := load.NewProducer(t.target, i, rate, size, t.o.seed)
		if err != nil {
			return nil, nil, err
		}
		if t.o.idempotence {
			p.ProbeIdempotence()
		}
		t.producers = append(t.producers, p)
	}
	if err := t.addPrograms(); err != nil {
		return nil, nil, err
	}
	var readers []*load.Reader
	for i := range 2 {
		r, err := load.NewReader(t.target, i, t.o.seed)
		if err != nil {
			return nil, nil, err
		}
		readers, t.readers = append(readers, r), append(t.readers, r)
	}
	for i := range membersOfGroup {
		t.members = append(t.members, load.NewMember(t.target, "chaos", i, t.o.seed))
	}
	foreign, err := t.addLibrdkafka()
	if err != nil {
		return nil, nil, err
	}
	for _, p := range t.producers {
		producing.Go(func() { p.Run(loading, working) })
	}
	for _, r := range readers {
		consuming.Go(func() { r.Run(working) })
	}
	for _, r := range t.lists.readers {
		consuming.Go(func() { r.Run(working) })
	}
	background := func(what string, do func(context.Context) error) {
		consuming.Go(func() {
			if err := do(working); err != nil {
				t.recorder.Brokef("%s: %v", what, err)
			}
		})
	}
	for _, a := range t.lists.appenders {
		producing.Go(func() {
			if err := a.Run(loading, working); err != nil {
				t.recorder.Brokef("appender: %v", err)
			}
		})
	}
	for _, m := range t.members {
		background("member of group "+m.Group, func(ctx context.Context) error { return m.Run(ctx, loading) })
	}
	if foreign != nil {
		background("reader on librdkafka", foreign.Run)
	}
	if t.o.keptFiles {
		background("kept files", func(context.Context) error { return t.keepFiles(loading) })
	}
	if t.o.bulk {
		background("bulk producer", t.watchBulk)
	}
	background("committer", (&load.Committer{Target: t.target}).Run)
	if t.target.Standalone {
		background("churner", (&load.Churner{Target: t.target}).Run)
	}
	for _, n := range t.cluster.Nodes {
		background("watcher", (&load.Watcher{Target: t.target, Node: n.ID, Kafka: n.Kafka}).Run)
	}
	return producing, consuming, nil
}

// admins returns the addresses of the admin ports.
func (t *test) admins() (addrs []string) {
	for _, n := range t.cluster.Nodes {
		addrs = append(addrs, n.Admin)
	}
	return addrs
}

// keepFiles runs the load that makes the brokers keep their WAL files.
func (t *test) keepFiles(ctx context.Context) error {
	l := &keptload.Load{Seeds: t.cluster.Seeds(), Admins: t.admins(), Replicas: int16(min(3, t.o.nodes))}
	failed := l.Run(ctx)
	text, err := l.Verdict()
	t.o.log.Info(text)
	return errors.Join(failed, err)
}

// warmUp is how long the load runs before the first fault.
const warmUp = 2 * time.Second

// atRisk is how many records lying disks must have acknowledged before the first fault.
const atRisk = 100

// breakThings injects faults until the duration or the rounds are over, or there is a violation.
func (t *test) breakThings(ctx context.Context) error {
	var slow []fault.Fault
	if t.o.slow {
		w := newWitness(t)
		defer w.summarize()
		if slow = fault.Slow(w); t.o.racks {
			slow = append(slow, fault.RackLoss(w))
		}
	}
	faults, err := t.chosen(slow)
	if err != nil {
		return err
	}
	if t.o.damage {
		faults = t.withDamage(faults)
	}
	plan := fault.NewPlan(faults, t.o.nodes, t.o.seed)
	if t.o.crash {
		plan = fault.NewCrashPlan(faults, t.o.seed)
	}
	if t.o.faults == nil {
		plan.BeginWith(slow)
	}
	ran := map[string]int{}
	defer func() { t.o.log.Info("faults", "ran", ran) }()
	defer t.killStore(ctx)()
	began := time.Now()
	t.pause(ctx, warmUp)
	if t.o.lie {
		for _, n := range t.cluster.Nodes {
			n.Volume.Lie()
		}
		// A fault can only lose records that were acknowledged after the disks began to lie.
		for goal := t.recorder.Counts().Acked + atRisk; t.recorder.Counts().Acked < goal && time.Since(began) < t.o.duration && ctx.Err() == nil; {
			t.sleep(ctx, 10*time.Millisecond)
		}
	}
	for number := int64(1); time.Since(began) < t.o.duration && ctx.Err() == nil && !t.broken(); number++ {
		step := plan.Next()
		t.pause(ctx, step.Pause)
		if err := t.cluster.Alive(); err != nil {
			t.stuck("a node ended by itself: %v", err)
			return nil
		}
		if t.checkPauses(); t.isStuck {
			return nil
		}
		begin, err := t.prepare(ctx, step, number)
		if err != nil {
			t.stuck("before fault %d: %v", number, err)
			return nil
		}
		t.recorder.Add(begin...)
		t.o.log.Info("fault begins", "n", number, "what", step.String(), "peak_rss_mib", t.cluster.PeakMemory()>>20)
		for _, part := range step.Parts {
			ran[part.Fault.Name]++
		}
		started := time.Now()
		err = step.Do(ctx, t.cluster, progress{t})
		t.recorder.Add(history.Event{Kind: history.End, Op: number, Text: step.String()})
		if err != nil {
			t.stuck("fault %d: %v", number, err)
			return nil
		}
		counts := t.recorder.Counts()
		t.o.log.Info("fault is over", "n", number, "took", time.Since(started).Round(time.Millisecond), "acknowledged", counts.Acked, "shown", counts.Shown)
		if err := t.setCaching(ctx, true); err != nil {
			t.stuck("after fault %d: %v", number, err)
			return nil
		}
		if t.target.Standalone {
			t.audit(ctx)
		}
		if number == int64(t.o.rounds) {
			break
		}
	}
	return nil
}

// chosen returns the faults of this run. Unless -faults names them, about two of five are among slow.
func (t *test) chosen(slow []fault.Fault) ([]fault.Fault, error) {
	faults, skipped := fault.Catalog(t.cluster)
	if t.o.faults == nil {
		for _, s := range skipped {
			t.o.log.Warn(s)
		}
		return append(faults, slices.Repeat(slow, len(faults)/(len(slow)+1))...), nil
	}
	faults = append(faults, slow...)
	var some []fault.Fault
	for _, name := range t.o.faults {
		f, ok := fault.Find(faults, name)
		if !ok {
			return nil, fmt.Errorf("no fault %q on this kind of cluster, which lacks %q", name, skipped)
		}
		some = append(some, f)
	}
	return some, nil
}

func (t *test) pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-t.recorder.Broken():
	case <-time.After(d):
	}
}

// stuck records a violation after which the cluster cannot be used, so that there is nothing to read or compare.
func (t *test) stuck(format string, args ...any) {
	t.recorder.Brokef(format, args...)
	if !t.isStuck {
		t.isStuck = true
		t.picture()
	}
}

func (t *test) broken() bool {
	select {
	case <-t.recorder.Broken():
		return true
	default:
		return false
	}
}

// heal waits until the cluster has recovered, which has a time limit because all faults have been reverted.
func (t *test) heal(ctx context.Context) error {
	if err := t.cluster.Revive(ctx); err != nil {
		return err
	}
	began := time.Now()
	stuck, err := t.prober.Probe(ctx, progressTimeout)
	if err != nil {
		return err
	}
	for _, s := range stuck {
		t.stuck("no progress within %v of the end of the last fault: %s", progressTimeout, s)
	}
	progress := time.Since(began)
	if t.o.balance {
		if err := t.endBalancing(ctx); err != nil {
			t.stuck("%v", err)
		}
	}
	if err := fault.AwaitReturn(ctx, t.cluster.Nodes...); err != nil {
		t.stuck("%v", err)
	}
	if _, err := inSync(ctx, t.admin, t.o.topicNames()...); err != nil {
		t.stuck("%v", err)
	}
	if t.isStuck {
		return nil
	}
	t.o.log.Info("healed", "progress", progress.Round(time.Millisecond), "in_sync", time.Since(began).Round(time.Millisecond))
	return nil
}

// drain waits until all records are answered.
func (t *test) drain(ctx context.Context, producing *sync.WaitGroup) {
	done := make(chan struct{})
	go func() { producing.Wait(); close(done) }()
	select {
	case <-ctx.Done():
	case <-done:
		for i, p := range t.producers {
			t.o.log.Info("producer has finished", "number", i, "records", p.Sent())
		}
	case <-time.After(drainTimeout):
		for i, p := range t.producers {
			if n := p.Waiting(); n > 0 {
				t.recorder.Brokef("producer %d still waits for the answers to %d records after %v", i, n, drainTimeout)
			}
		}
	}
}

// catchUp waits until every consumer has read everything. A slow machine may need long for that, so it is a violation
// only if no consumer makes progress for catchUpTimeout.
func (t *test) catchUp(ctx context.Context, ends map[history.Where]int64) {
	var last []string
	moved := time.Now()
	for ctx.Err() == nil {
		behind := t.behind(ends)
		switch {
		case len(behind) == 0:
			return
		case !slices.Equal(behind, last):
			last, moved = behind, time.Now()
		case time.Since(moved) > catchUpTimeout:
			for _, b := range behind {
				t.recorder.Brokef("for %v %s", catchUpTimeout, b)
			}
			return
		}
		t.sleep(ctx, 50*time.Millisecond)
	}
}

func (t *test) sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

func (t *test) behind(ends map[history.Where]int64) (behind []string) {
	t.target.Everywhere(func(w history.Where) {
		groups := map[string]int64{}
		for _, m := range t.members {
			groups[m.Group] = max(groups[m.Group], m.Position(w))
		}
		for group, at := range groups {
			if at < ends[w] {
				behind = append(behind, fmt.Sprintf("group %s has read %v up to %d, the end is %d", group, w, at, ends[w]))
			}
		}
		for i, r := range t.readers {
			if at := r.Position(w); at < ends[w] {
				behind = append(behind, fmt.Sprintf("reader %d has read %v up to %d, the end is %d", i, w, at, ends[w]))
			}
		}
	})
	behind = append(behind, t.lists.behind(ends)...)
	slices.Sort(behind)
	return behind
}

// compare stops the nodes cleanly and compares their data directories.
func (t *test) compare(ctx context.Context, ends map[history.Where]int64) error {
	plain, compacted := append(t.o.topicNames(), listsTopic.name), []string{offsetsTopic}
	if t.lists.target != nil {
		compacted = append(compacted, transactionsTopic)
	}
	topics, err := inSync(ctx, t.admin, append(slices.Clone(plain), compacted...)...)
	if err != nil {
		t.recorder.Brokef("%v", err)
		return nil
	}
	for _, topic := range compacted {
		internal := &load.Target{Seeds: t.cluster.Seeds(), Topics: []string{topic}, Partitions: int32(len(topics[topic].Partitions))}
		more, err := internal.Ends(ctx)
		if err != nil {
			return fmt.Errorf("newest offsets of %s: %w", topic, err)
		}
		maps.Copy(ends, more)
	}
	if err := t.cluster.Terminate(); err != nil {
		t.recorder.Brokef("%v", err)
		return nil
	}
	directories := map[int32]*replicas.Directory{}
	for _, n := range t.cluster.Nodes {
		d, err := replicas.ReadAll(n.Volume.Dirs(), plain, compacted)
		if err != nil {
			return fmt.Errorf("%v: %w", n, err)
		}
		directories[int32(n.ID)] = d
	}
	var wanted []replicas.Want
	for _, w := range slices.SortedFunc(maps.Keys(ends), history.Where.Compare) {
		nodes := topics[w.Topic].Partitions[w.Partition].Replicas
		wanted = append(wanted, replicas.Want{Topic: w.Topic, Partition: w.Partition, Nodes: nodes, End: ends[w], Compacted: slices.Contains(compacted, w.Topic)})
	}
	for _, difference := range replicas.Compare(directories, wanted) {
		t.recorder.Add(history.Event{Kind: history.Differ, Text: difference})
	}
	return nil
}

// verdict returns the result of the run.
func (t *test) verdict(finished bool, failed error) error {
	end := t.recorder.Abandon
	if finished {
		end = t.recorder.Finish
	}
	violations, counts, err := end()
	err = errors.Join(failed, err)
	for _, v := range violations {
		t.o.log.Error("VIOLATION", "what", v.String())
	}
	t.o.log.Info("judged", "finished", finished, "counts", fmt.Sprintf("%+v", counts))
	if err == nil && finished && (counts.Acked == 0 || counts.Shown == 0 || t.lists.target != nil && counts.Committed == 0) {
		err = errors.New("nothing was acknowledged, committed or shown in the whole run")
	}
	if t.o.negative() {
		if t.expected(violations) {
			return nil
		}
		return errors.Join(errNothingFound, err)
	}
	if t.stoodStill.Load() && (err != nil || len(violations) > 0) && !slices.ContainsFunc(violations, ofCluster) {
		return errors.Join(errStoodStill, err)
	}
	if len(violations) > 0 {
		return errors.Join(fmt.Errorf("%w: %v", errBroken, violations[0]), err)
	}
	return err
}

// expected reports whether a negative control found one of the expected violations. A run that got stuck does not count.
func (t *test) expected(violations []history.Violation) bool {
	return slices.ContainsFunc(violations, func(v history.Violation) bool {
		return t.o.anyRule && ofCluster(v) || slices.Contains(t.o.expect, v.Rule)
	})
}

// ofCluster reports whether the cluster has violated a guarantee, and not only been too slow.
func ofCluster(v history.Violation) bool { return v.Rule != history.Harness }
