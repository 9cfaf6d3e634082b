package topics

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"millrace/broker/errcode"
	"millrace/broker/logging"
	"millrace/broker/mirror/api"
	"millrace/broker/mirror/link"
	"millrace/broker/topicname"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Syncer copies the topics of one mirror.
type Syncer struct {
	link.Node
	Mirror *raft.Mirror
	Source link.Source
	// Placer returns a function that assigns replicas to new partitions of a topic.
	Placer func(*raft.Image) func(topic string, count int) ([][]int32, error)
	// Setting reports whether a topic with some settings may have a further value here, and whether that is the default.
	Setting func(have map[string]string, name, value string) (isDefault bool, err error)
	NewID   func() raft.UUID
}

// Topic is a topic of the source that the mirror selects.
type Topic struct {
	Name       string
	ID         raft.UUID
	Partitions int
	epoch      int32             // the highest leader epoch
	settings   map[string]string // effective ones
}

// List returns the selected topics of the source by name, without those that cannot be mirrored.
func (s *Syncer) List(ctx context.Context) (list []Topic, problems []api.Problem, err error) {
	r, err := s.Source.Any(ctx, kmsg.NewPtrMetadataRequest())
	if err != nil {
		return nil, nil, err
	}
	resp, img := r.(*kmsg.MetadataResponse), s.Image()
	if err := link.CheckCluster(s.Mirror, resp); err != nil {
		return nil, nil, err
	}
	for _, t := range resp.Topics {
		if t.Topic == nil || t.ErrorCode != errcode.None || t.IsInternal || len(t.Partitions) == 0 || topicname.Check(*t.Topic) != nil ||
			topicname.IsReserved(*t.Topic) {
			continue
		}
		here := img.Topic(*t.Topic)
		copying := here.Mirrored() && here.Mirror.Mirror == s.Mirror.Name
		if !copying && !s.Mirror.Selects(*t.Topic) { // a copy that has begun goes on
			continue
		}
		topic := Topic{Name: *t.Topic, ID: t.TopicID, Partitions: len(t.Partitions)}
		for _, p := range t.Partitions {
			topic.epoch = max(topic.epoch, p.LeaderEpoch)
		}
		switch {
		case topic.ID.IsZero():
			problems = append(problems, problem(topic.Name, "it has no topic id at the source", "Set inter.broker.protocol.version to 2.8 or higher there."))
		case here == nil || copying:
			list = append(list, topic)
		case here.Mirror == nil || here.Mirror.Mirror != s.Mirror.Name:
			problems = append(problems, problem(topic.Name, "a topic of this name exists here",
				fmt.Sprintf("Delete it here, or leave it out: millrace mirror start %s --topics '!%s'", s.Mirror.Name, topic.Name)))
		}
	}
	slices.SortFunc(list, func(a, b Topic) int { return strings.Compare(a.Name, b.Name) })
	return list, problems, nil
}

func problem(topic, cause, next string) api.Problem {
	return api.Problem{Topic: topic, Text: fmt.Sprintf("%s is not mirrored: %s.", topic, strings.TrimSuffix(cause, ".")), Next: next}
}

// Sync copies once. The problems concern single topics, and the error all of them.
func (s *Syncer) Sync(ctx context.Context) (problems []api.Problem, err error) {
	list, problems, err := s.List(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.readSettings(ctx, list); err != nil {
		return problems, err
	}
	img := s.Image()
	begins, beginErr := s.begins(ctx, slices.DeleteFunc(slices.Clone(list), func(t Topic) bool { return img.Topic(t.Name) != nil }))
	place := s.Placer(img)
	var grow []raft.NewMirrorTopic
	var changes []raft.ConfigChange
	for _, t := range list {
		here := img.Topic(t.Name)
		if here != nil && (!here.Mirrored() || here.Mirror.SourceID != t.ID || here.Mirror.State != raft.MirrorCopying) {
			continue // the leaders report a topic that was created again
		}
		if t.settings == nil {
			p := problem(t.Name, "the source does not tell its settings", "Allow DescribeConfigs on it for the mirror's user.")
			if here != nil {
				p.Text = fmt.Sprintf("The source does not tell the settings of %s, so changes of them and new partitions are not copied.", t.Name)
			}
			problems = append(problems, p)
			continue
		}
		if here == nil && beginErr != nil && s.beginsLater(t) {
			problems = append(problems, problem(t.Name, beginErr.Error(), ""))
			continue
		}
		change, refused := s.settingsChange(t, img.TopicConfig(t.Name))
		problems = append(problems, refused...)
		n := raft.NewMirrorTopic{Name: t.Name, SourceID: t.ID, SourceEpoch: t.epoch}
		if here == nil {
			n.ID, n.Configs = s.NewID(), change.Set
		} else if n.ID, n.Count = here.ID, int32(here.Partitions.Len()); len(change.Set)+len(change.Delete) > 0 {
			changes = append(changes, change)
		}
		if t.Partitions <= int(n.Count) {
			continue
		}
		if n.Assignments, err = place(t.Name, t.Partitions-int(n.Count)); err != nil {
			problems = append(problems, problem(t.Name, err.Error(), ""))
			continue
		}
		for i := range n.Assignments {
			n.Begins = append(n.Begins, begins[partition{t.Name, n.Count + int32(i)}])
		}
		grow = append(grow, n)
	}
	for some := range slices.Chunk(changes, itemsMax) {
		if _, err := s.Propose(ctx, raft.AlterConfigs{Resources: some}); err != nil {
			return problems, err
		}
	}
	refused, err := s.create(ctx, grow)
	return append(problems, refused...), err
}

// Limits of one command.
const (
	itemsMax      = 200
	partitionsMax = 10_000
)

// create creates topics and partitions.
func (s *Syncer) create(ctx context.Context, all []raft.NewMirrorTopic) (problems []api.Problem, err error) {
	for len(all) > 0 {
		n, partitions := 1, len(all[0].Begins)
		for ; n < min(len(all), itemsMax) && partitions+len(all[n].Begins) <= partitionsMax; n++ {
			partitions += len(all[n].Begins)
		}
		items, err := s.Propose(ctx, raft.CreateMirrorTopics{Mirror: s.Mirror.Name, NowMillis: s.Now().UnixMilli(), Topics: all[:n]})
		if err != nil {
			return problems, err
		}
		var done []string
		for i, item := range items {
			switch err := item.Err(); {
			case err == nil:
				done = append(done, all[i].Name)
			case errors.Is(err, raft.TopicExists), errors.Is(err, raft.InvalidPartitions), errors.Is(err, raft.ConfigMismatch):
				// Another node was faster. The next round looks again.
			default:
				problems = append(problems, problem(all[i].Name, err.Error(), ""))
			}
		}
		if len(done) > 0 {
			s.Logger.Info("mirror: topics or partitions created", "mirror", s.Mirror.Name, "topics", logging.List(done))
		}
		all = all[n:]
	}
	return problems, nil
}
