package load

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"millrace/tools/test/chaos/history"
)

// Committer commits increasing offsets of a group and reads them back. If a commit gets no answer, it may still arrive
// later, after newer commits, and nothing fences it. So the Committer continues with another group.
// It commits for two partitions in turn, so that a commit after a restart does not hide the loss of the one before.
type Committer struct{ Target *Target }

const (
	commitTimeout = 5 * time.Second
	commitEvery   = 20 * time.Millisecond
)

// Run commits until ctx ends.
func (c *Committer) Run(ctx context.Context) error {
	client, err := c.Target.client()
	if err != nil {
		return err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	partitions := []history.Where{{Topic: c.Target.Topics[0]}, {Topic: c.Target.Topics[1]}}
	group, at := 0, int64(0)
	for ctx.Err() == nil {
		e := history.Event{Kind: history.Commit, Client: FirstCommitter, Where: partitions[at%2], Offset: at, Text: fmt.Sprintf("commits-%d", group)}
		if c.commit(ctx, admin, &e) == nil {
			c.Target.Recorder.Add(e)
			at++
		} else {
			group, at = group+1, 0
		}
		for ctx.Err() == nil && c.readBack(ctx, admin, e.Text, partitions, e.Offset) != nil {
			rest(ctx, commitEvery)
		}
		rest(ctx, commitEvery)
	}
	return nil
}

func (c *Committer) commit(ctx context.Context, admin *kadm.Client, e *history.Event) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	offsets := kadm.Offsets{}
	offsets.AddOffset(e.Where.Topic, e.Where.Partition, e.Offset, -1)
	return admin.CommitAllOffsets(ctx, e.Text, offsets)
}

// readBack records a group's committed offsets, with -1 for a missing one. None may be above the last one that was sent.
func (c *Committer) readBack(ctx context.Context, admin *kadm.Client, group string, partitions []history.Where, sent int64) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	offsets, err := admin.FetchOffsets(ctx, group)
	if err == nil {
		err = offsets.Error()
	}
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	for _, w := range partitions {
		e := history.Event{Kind: history.Fetched, Client: FirstCommitter, Where: w, Offset: -1, Text: group}
		if at, ok := offsets.Lookup(w.Topic, w.Partition); ok {
			e.Offset = at.At
		}
		if e.Offset > sent {
			e.Kind, e.Text = history.Corrupt, fmt.Sprintf("group %s is there, and its last commit was for %d", group, sent)
		}
		c.Target.Recorder.Add(e)
	}
	return nil
}
