package groups

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"millrace/broker/coordinator/group"
	"millrace/broker/mirror/link"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupsPerRequest limits the groups of one request for offsets or settings.
const groupsPerRequest = 2000

// ask names offsets to read.
type ask struct {
	group  string
	share  bool
	topics []string // nil means all; so does a share group
}

// reading is one read of offsets at the source.
type reading struct {
	src    link.Source
	scope  *scope
	stable bool // leave out the partitions for which a transaction is open
	began  time.Time

	offsets []group.SourceOffsets
	failed  map[string]error // by group
}

// read reads the offsets in the mirror's topics. held has, by group, the topics in which a group has copied offsets here. They get
// an entry even if the source has none.
func (r *reading) read(ctx context.Context, asks []ask, held map[string][]string) {
	var commits, shares []ask
	for _, a := range asks {
		if a.share {
			shares = append(shares, a)
		} else {
			commits = append(commits, a)
		}
	}
	for part := range slices.Chunk(commits, groupsPerRequest) {
		r.readCommits(ctx, part)
	}
	for part := range slices.Chunk(shares, groupsPerRequest) {
		r.readStarts(ctx, part)
	}
	r.addVanished(asks, held)
	if metadata := r.confirmTopics(ctx); metadata != nil {
		r.setAsideBeyondEnd(ctx, metadata)
	}
}

// addVanished adds empty entries for the held topics that were asked for, and that the responses lack.
func (r *reading) addVanished(asks []ask, held map[string][]string) {
	told := make(map[place]bool, len(r.offsets))
	for i := range r.offsets {
		told[place{r.offsets[i].Group, r.offsets[i].Topic}] = true
	}
	for _, a := range asks {
		for _, topic := range held[a.group] {
			if r.failed[a.group] == nil && !told[place{a.group, topic}] && (a.topics == nil || slices.Contains(a.topics, topic)) {
				r.add(a.group, topic, a.share)
			}
		}
	}
}

// expect lets groups fail with err, until the response is found to have them.
func (r *reading) expect(asks []ask, err error) {
	for _, a := range asks {
		r.failed[a.group] = cmp.Or(err, errNoGroupInResponse)
	}
}

// begin takes the error code of a group in a response, and reports whether its offsets follow.
func (r *reading) begin(id string, code int16) bool {
	if _, asked := r.failed[id]; !asked {
		return false
	}
	delete(r.failed, id)
	if code != errcode.None && code != errcode.GroupIDNotFound {
		r.failed[id] = refused(nil, code)
	}
	return code == errcode.None
}

// add adds the entry of a group in a topic, and returns it. It returns nil if the topic is not one of the mirror.
func (r *reading) add(id, topic string, share bool) *group.SourceOffsets {
	t := r.scope.topics[topic]
	if t == nil {
		return nil
	}
	r.offsets = append(r.offsets, group.SourceOffsets{
		Group: id, Topic: t.Name, TopicID: t.ID, Share: share, ReadAt: r.began, Complete: r.stable, Covered: int32(t.Partitions.Len()),
	})
	return &r.offsets[len(r.offsets)-1]
}

// addOffset adds the response for one partition to an entry.
func (r *reading) addOffset(to *group.SourceOffsets, o group.SourceOffset, code int16) {
	switch code {
	case errcode.None:
		if o.Offset >= 0 {
			to.Offsets = append(to.Offsets, o)
		}
	case errcode.UnstableOffsetCommit:
		to.Complete = false
	case errcode.UnknownTopicOrPartition, errcode.UnknownTopicID:
		to.Covered = 0 // the coordinator does not know whether there is an offset
	default:
		to.Complete, r.failed[to.Group] = false, refused(nil, code)
	}
}

func (r *reading) readCommits(ctx context.Context, asks []ask) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.RequireStable = r.stable
	for _, a := range asks {
		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group = a.group
		// Only a request that names a partition is told of the group's first transaction in it.
		for _, name := range a.topics {
			if t := r.scope.topics[name]; t != nil {
				rt := kmsg.OffsetFetchRequestGroupTopic{Topic: name, TopicID: t.Mirror.SourceID}
				for p := range t.Partitions.Len() {
					rt.Partitions = append(rt.Partitions, int32(p))
				}
				g.Topics = append(g.Topics, rt)
			}
		}
		req.Groups = append(req.Groups, g)
	}
	resp, err := send[*kmsg.OffsetFetchResponse](ctx, r.src.Request, req)
	r.expect(asks, err)
	for _, g := range resp.Groups {
		if !r.begin(g.Group, g.ErrorCode) {
			continue
		}
		for _, t := range g.Topics {
			to := r.add(g.Group, cmp.Or(t.Topic, r.scope.bySourceID[t.TopicID]), false)
			for i := 0; to != nil && i < len(t.Partitions); i++ {
				p := &t.Partitions[i]
				r.addOffset(to, group.SourceOffset{Partition: p.Partition, Offset: p.Offset, Metadata: *cmp.Or(p.Metadata, new(string))}, p.ErrorCode)
			}
		}
	}
}

func (r *reading) readStarts(ctx context.Context, asks []ask) {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, a := range asks {
		req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: a.group})
	}
	resp, err := send[*kmsg.DescribeShareGroupOffsetsResponse](ctx, r.src.Request, req)
	r.expect(asks, err)
	for _, g := range resp.Groups {
		if !r.begin(g.GroupID, g.ErrorCode) {
			continue
		}
		for _, t := range g.Topics {
			to := r.add(g.GroupID, t.Topic, true)
			for i := 0; to != nil && i < len(t.Partitions); i++ {
				p := &t.Partitions[i]
				r.addOffset(to, group.SourceOffset{Partition: p.Partition, Offset: p.StartOffset}, p.ErrorCode)
			}
		}
	}
}

// confirmTopics drops the offsets of topics that the source has deleted or created again: they are not positions in the copy.
// It asks after the offsets were read, so a topic that has the mirrored id now had it then. It returns the source's metadata, or
// nil if no entry is left.
func (r *reading) confirmTopics(ctx context.Context) *kmsg.MetadataResponse {
	unconfirmed := map[string]error{}
	for i := range r.offsets {
		unconfirmed[r.offsets[i].Topic] = nil
	}
	if len(unconfirmed) == 0 {
		return nil
	}
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range slices.Sorted(maps.Keys(unconfirmed)) {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := send[*kmsg.MetadataResponse](ctx, r.src.Any, req)
	if err == nil && (resp.ClusterID == nil || *resp.ClusterID != r.scope.clusterID) {
		err = errOtherCluster
	}
	for _, t := range resp.Topics {
		switch here := r.scope.topics[*cmp.Or(t.Topic, new(string))]; {
		case err != nil || here == nil:
		case link.SameTopic(here.Mirror.SourceID, t.TopicID) && (t.ErrorCode == errcode.None || t.TopicID != [16]byte{}):
			delete(unconfirmed, here.Name)
		case t.ErrorCode != errcode.UnknownTopicOrPartition:
			unconfirmed[*t.Topic] = refused(nil, t.ErrorCode)
		}
	}
	r.offsets = slices.DeleteFunc(r.offsets, func(o group.SourceOffsets) bool {
		why, drop := unconfirmed[o.Topic]
		if why = cmp.Or(err, why); why != nil {
			r.failed[o.Group] = why
		}
		return drop
	})
	if len(r.offsets) == 0 {
		return nil
	}
	return resp
}
