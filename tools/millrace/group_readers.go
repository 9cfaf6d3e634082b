package main

import (
	"cmp"
	"context"
	"io"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/broker/monitor/lag"
)

// readers has the groups that the client may describe, by name.
type readers map[string]describedGroup

// findReaders describes the groups for a command that says whom a deletion affects. A notice says if some are missing.
func findReaders(ctx context.Context, client *kgo.Client, notices io.Writer) readers {
	listed, unlisted := kadm.NewClient(client).ListGroups(ctx)
	names := describable(ctx, client, listed.Groups())
	groups, failed, err := describeGroups(ctx, client, names)
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		err = cmp.Or(err, failed[name])
	}
	if err = cmp.Or(unlisted, err); err != nil {
		notef(notices, "some groups are not known: %v", err)
	} else if hidden := len(listed) - len(names); hidden > 0 {
		notef(notices, "%s that you may not describe may be affected too", numberOf(hidden, "group"))
	}
	return groups
}

// topicReader is a group that has offsets or assignments in a topic.
type topicReader struct {
	group   string
	members int
	unread  int64
}

// of returns the groups that read some partitions of a topic, with their unread records before an offset in each. The most come first.
func (r readers) of(topic string, below map[int32]int64) (found []topicReader) {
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
		reader := topicReader{group: name, members: g.members}
		for _, n := range unread {
			reader.unread += n
		}
		found = append(found, reader)
	}
	slices.SortFunc(found, func(a, b topicReader) int {
		return cmp.Or(cmp.Compare(b.unread, a.unread), cmp.Compare(a.group, b.group))
	})
	return found
}
