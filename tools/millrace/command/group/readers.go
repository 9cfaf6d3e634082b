package group

import (
	"cmp"
	"context"
	"io"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/broker/monitor/lag"
	"millrace/tools/millrace/cli"
)

// Readers has the groups that the client may describe, by name.
type Readers map[string]describedGroup

// FindReaders describes the groups for a command that says whom a deletion affects. A notice says if some are missing.
func FindReaders(ctx context.Context, client *kgo.Client, notices io.Writer) Readers {
	listed, unlisted := kadm.NewClient(client).ListGroups(ctx)
	names := describable(ctx, client, listed.Groups())
	groups, failed, err := describeGroups(ctx, client, names)
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		err = cmp.Or(err, failed[name])
	}
	if err = cmp.Or(unlisted, err); err != nil {
		cli.Notef(notices, "some groups are not known: %v", err)
	} else if hidden := len(listed) - len(names); hidden > 0 {
		cli.Notef(notices, "%s that you may not describe may be affected too", cli.NumberOf(hidden, "group"))
	}
	return groups
}

// TopicReader is a group that has offsets or assignments in a topic.
type TopicReader struct {
	Group   string
	Members int
	Unread  int64
}

// Of returns the groups that read some partitions of a topic, with their unread records before an offset in each. The most come first.
func (r Readers) Of(topic string, below map[int32]int64) (found []TopicReader) {
	for name, g := range r {
		unread := map[int32]int64{} // the members of a share group have lines for the same partition
		for _, l := range g.lines {
			p, _ := l.partition.(int32)
			if cut, ok := below[p]; ok && l.topic == topic {
				unread[p] = max(0, min(cut-lag.Position(orUnknown(l.committed), l.start), orUnknown(l.lag)))
			}
		}
		if len(unread) == 0 {
			continue
		}
		reader := TopicReader{Group: name, Members: g.members}
		for _, n := range unread {
			reader.Unread += n
		}
		found = append(found, reader)
	}
	slices.SortFunc(found, func(a, b TopicReader) int {
		return cmp.Or(cmp.Compare(b.Unread, a.Unread), cmp.Compare(a.Group, b.Group))
	})
	return found
}
