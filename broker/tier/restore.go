package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"millrace/broker/tier/object"
	"millrace/broker/tier/store"
	"millrace/raft"
	"millrace/raft/controller"
)

// restoreItems is the number of partitions that surely fit into one command, beside the topic's settings.
const restoreItems = 2000

// RestoreRequest says what to restore.
type RestoreRequest struct {
	Topics []string `json:"topics"` // none means all
	// ReplicationFactor 0 means that which each topic had, but at most the number of live brokers.
	ReplicationFactor int `json:"replication_factor"`
	// Force is as for Claim.
	Force bool `json:"force"`
}

// Restored is the result of a restore.
type Restored struct {
	ClusterID string          `json:"cluster_id"` // of the cluster that wrote the store
	Topics    []RestoredTopic `json:"topics"`
}

// RestoredTopic describes a restored topic.
type RestoredTopic struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Records    int64  `json:"records"` // the number of offsets
	Bytes      int64  `json:"bytes"`
}

// Restore gives an empty cluster the tiered topics of another, from the store alone, and claims the store. Records that
// were not uploaded are lost.
func (o *Operator) Restore(ctx context.Context, q RestoreRequest) (done Restored, err error) {
	listed, img, err := o.survey(ctx)
	if err != nil {
		return done, err
	}
	if err := checkEmpty(img); err != nil {
		return done, err
	}
	if _, unknown := sortMarks(listed, img.TierOwner()); !q.Force {
		if err := o.checkAbandoned(unknown); err != nil {
			return done, err
		}
	}
	c, err := findCatalog(ctx, o.Store, q.Topics)
	if err != nil {
		return done, err
	}
	done.ClusterID = c.ClusterID
	placer := controller.NewPlacer(img)
	var commands []raft.RestoreTier // nothing changes before all topics have been read
	for _, t := range c.Topics {
		command, err := o.readTopic(ctx, &t)
		if err == nil {
			command.NextProducerID = c.NextProducerID
			command.Topic.Assignments, err = placer.Place(len(t.Partitions), cmp.Or(q.ReplicationFactor, min(t.Replicas, liveBrokers(img))), o.Random())
		}
		if err != nil {
			return done, fmt.Errorf("topic %s: %w", t.Name, err)
		}
		commands = append(commands, command)
	}
	for _, command := range commands {
		if err := o.create(ctx, command); err != nil {
			return done, fmt.Errorf("topic %s: %w; run the command again", command.Topic.Name, err)
		}
		t := RestoredTopic{Name: command.Topic.Name, Partitions: len(command.Pointers)}
		for _, p := range command.Pointers {
			t.Records, t.Bytes = t.Records+p.End-p.Start, t.Bytes+p.Bytes
		}
		done.Topics = append(done.Topics, t)
	}
	return done, o.Claim(ctx, true)
}

// checkEmpty returns an error if the cluster has topics, apart from those of a restore that was interrupted.
func checkEmpty(img *raft.Image) error {
	for _, t := range img.SortedTopics() {
		if !t.Internal && (img.TierOwner().Stopped != raft.TierRestoring || img.TierRun(t.ID) == 0) {
			return fmt.Errorf("a restore needs a cluster without topics, because the ids of producers would collide, and this one has %s", t.Name)
		}
	}
	return nil
}

func liveBrokers(img *raft.Image) (n int) {
	for id := range img.Brokers {
		if img.Live(id) {
			n++
		}
	}
	return n
}

// findCatalog returns the newest catalog, or the newest one that has some topics, without its other topics.
func findCatalog(ctx context.Context, s store.Store, topics []string) (*catalog, error) {
	keys, err := listCatalogs(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("list the catalogs: %w", err)
	}
	problem := fmt.Errorf("%s has no catalog of tiered topics: check --tier", s)
	for i, key := range slices.Backward(keys) {
		b, err := store.ReadAll(ctx, s, key, catalogBytesMax)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", key, err)
		}
		c, err := decodeCatalog(b)
		if err != nil {
			return nil, fmt.Errorf("%s cannot be used: %w; if you delete it, the previous catalog is used", key, err)
		}
		if err = c.keepOnly(topics); err == nil {
			return c, nil
		}
		if i == len(keys)-1 {
			problem = err
		}
		if len(topics) == 0 {
			break
		}
	}
	return nil, problem
}

// keepOnly removes all topics but the named ones, if there are names.
func (c *catalog) keepOnly(names []string) error {
	has := map[string]bool{}
	for _, t := range c.Topics {
		has[t.Name] = len(names) == 0
	}
	for _, name := range names {
		if _, ok := has[name]; !ok {
			return fmt.Errorf("the store has no topic %q", name)
		}
		has[name] = true
	}
	if c.Topics = slices.DeleteFunc(c.Topics, func(t catalogTopic) bool { return !has[t.Name] }); len(c.Topics) == 0 {
		return errors.New("the cluster that used the store last had no tiered topic")
	}
	slices.SortFunc(c.Topics, func(a, b catalogTopic) int { return cmp.Compare(a.Name, b.Name) })
	return nil
}

// readTopic returns the command for a whole topic, without assignments.
func (o *Operator) readTopic(ctx context.Context, t *catalogTopic) (raft.RestoreTier, error) {
	c := raft.RestoreTier{
		Topic: raft.NewTopic{Name: t.Name, ID: raft.UUID(t.ID), Configs: map[string]string{}}, Run: t.Run,
		Pointers: make([]raft.TierPointer, len(t.Partitions)), LeaderEpoch: t.LeaderEpoch,
	}
	maps.Copy(c.Topic.Configs, t.Configs)
	for key, here := range o.Retention(t.Configs) {
		if there, ok := t.Retention[key]; ok && there != here {
			c.Topic.Configs[key] = there
		}
	}
	err := inParallel(o.Parallel, len(t.Partitions), func(i int) (err error) {
		c.Pointers[i], err = o.readPartition(ctx, object.Partition{Topic: c.Topic.ID, Run: t.Run, Index: int32(i)}, t.Partitions[i])
		if err != nil {
			return fmt.Errorf("partition %d: %w", i, err)
		}
		return nil
	})
	for _, p := range c.Pointers {
		c.LeaderEpoch = max(c.LeaderEpoch, p.Newest.Epoch)
	}
	return c, err
}

// readPartition returns the pointer to a partition's newest records, which may be newer than the catalog.
func (o *Operator) readPartition(ctx context.Context, partition object.Partition, p catalogPartition) (raft.TierPointer, error) {
	known := raft.TierPointer{Start: p.Start, End: p.End, Newest: raft.TierObject{Begin: p.Begin, Epoch: p.Epoch, Random: p.Random}}
	best, err := bestChain(ctx, o.Store, partition, known, known.End, math.MaxInt64, func(*object.Index) (bool, error) { return true, nil })
	if err != nil || best != known || !known.HasObjects() {
		return best, err
	}
	ix, err := object.ReadIndex(ctx, o.Store, object.Key{Partition: partition, Name: object.Name(known.Newest)})
	if err != nil {
		return known, err
	}
	return pointerTo(ctx, o.Store, ix, known, noLimits)
}

// create proposes the partitions of a topic that the cluster does not have yet.
func (o *Operator) create(ctx context.Context, whole raft.RestoreTier) error {
	var refusal error
	for tried := -1; ; {
		img, err := o.Metadata.Latest(ctx)
		if err != nil {
			return err
		}
		has := partitionCount(img, whole.Topic.ID)
		switch {
		case has >= len(whole.Pointers):
			return nil
		case has == tried:
			return cmp.Or(refusal, errors.New("it was deleted meanwhile"))
		}
		c, end := whole, min(has+restoreItems, len(whole.Pointers))
		c.First, c.Pointers, c.Topic.Assignments = int32(has), whole.Pointers[has:end], whole.Topic.Assignments[has:end]
		tried, refusal = has, o.propose(ctx, c) // a repetition is refused, so the image decides
	}
}

// inParallel calls f for 0 to n-1, on some goroutines if workers is above 1, until a call fails.
func inParallel(workers, n int, f func(int) error) error {
	var next atomic.Int64
	errs := make([]error, max(1, min(workers, n)))
	work := func(w int) {
		for i := int(next.Add(1) - 1); i < n; i = int(next.Add(1) - 1) {
			if errs[w] = f(i); errs[w] != nil {
				next.Store(int64(n))
			}
		}
	}
	var others sync.WaitGroup
	for w := 1; w < len(errs); w++ {
		others.Go(func() { work(w) })
	}
	work(0)
	others.Wait()
	return cmp.Or(errs...)
}
