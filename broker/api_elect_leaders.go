package broker

import (
	"context"
	"errors"
	"slices"

	"millrace/broker/errcode"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The election types of ElectLeaders.
const (
	electPreferred int8 = 0
	electUnclean   int8 = 1
)

// ElectLeaders, versions 0-2 (1: unclean elections). A preferred election makes the first replica the leader if it is live
// and in sync. An unclean one is for partitions without a leader and without a live eligible replica. It elects the live
// replica with the longest log, and loses the records that only other replicas have. If the request has no topics, it is
// for all partitions, and the answer omits those that need no election.
func (b *Broker) electLeaders(ctx context.Context, rc *requestContext, req *kmsg.ElectLeadersRequest) *kmsg.ElectLeadersResponse {
	ctx, cancel := adminDeadline(ctx, req.TimeoutMillis)
	defer cancel()
	resp := kmsg.NewPtrElectLeadersResponse()
	kind := electPreferred
	if rc.Version >= 1 {
		kind = req.ElectionType
	}
	if kind != electPreferred && kind != electUnclean {
		resp.ErrorCode = errcode.InvalidRequest
		return resp
	}
	img := b.meta.Image()
	var wanted []*election
	if req.Topics == nil {
		for _, t := range img.SortedTopics() {
			for i := range t.Partitions.Len() {
				wanted = append(wanted, &election{topic: t.Name, index: int32(i), optional: true})
			}
		}
	}
	for i := range req.Topics {
		for _, index := range req.Topics[i].Partitions {
			wanted = append(wanted, &election{topic: req.Topics[i].Topic, index: index})
		}
	}
	if err := b.elect(ctx, img, kind, wanted); err != nil && rc.Version >= 1 {
		resp.ErrorCode = adminCode(err)
	}
	at := map[string]int{}
	for _, e := range wanted {
		code, text := answer(e.err)
		if e.optional && code == errcode.ElectionNotNeeded {
			continue
		}
		if e.unclean && e.err == nil {
			b.log.Warn("UNCLEAN election on request: acknowledged records may be lost", "topic", e.topic, "partition", e.index, "client", rc.ClientID, "host", rc.ClientHost)
		}
		i, ok := at[e.topic]
		if !ok {
			i = len(resp.Topics)
			at[e.topic] = i
			rt := kmsg.NewElectLeadersResponseTopic()
			rt.Topic = e.topic
			resp.Topics = append(resp.Topics, rt)
		}
		rp := kmsg.NewElectLeadersResponseTopicPartition()
		rp.Partition, rp.ErrorCode, rp.ErrorMessage = e.index, code, text
		resp.Topics[i].Partitions = append(resp.Topics[i].Partitions, rp)
	}
	return resp
}

// election is the election of one partition's leader in a request, and its outcome.
type election struct {
	topic    string
	index    int32
	optional bool // the request did not list the partition
	unclean  bool
	err      error
}

// elect proposes the elections and sets the outcome of each. The returned error concerns the whole request.
func (b *Broker) elect(ctx context.Context, img *raft.Image, kind int8, wanted []*election) error {
	var list []raft.Election
	var of []*election
	for _, e := range wanted {
		t := img.Topic(e.topic)
		if t == nil {
			e.err = faultf(errcode.UnknownTopicOrPartition, "No such topic as %s", e.topic)
			continue
		}
		p := t.Partition(e.index)
		if p == nil {
			e.err = faultf(errcode.UnknownTopicOrPartition, "No such partition as %s-%d", e.topic, e.index)
			continue
		}
		c := raft.Election{TopicID: t.ID, Partition: e.index, PartitionEpoch: p.PartitionEpoch, Leader: raft.NoBroker}
		if kind == electPreferred {
			c.Leader, e.err = preferred(img, p)
		} else {
			c.Unclean, e.err = mayElectUncleanly(img, p)
		}
		if e.err == nil {
			list, of = append(list, c), append(of, e)
		}
	}
	if kind == electUnclean {
		b.member.ChooseGreatest(ctx, list)
	}
	outcomes, err := proposeEach(ctx, b, list, func(part []raft.Election) raft.Command {
		return raft.ElectLeaders{ControllerEpoch: img.Controller.Epoch, Partitions: part}
	})
	for i, e := range outcomes {
		if p := b.meta.Image().Partition(of[i].topic, of[i].index); errors.Is(e, raft.InvalidPartitionEpoch) && kind == electPreferred && p != nil && p.Leader == list[i].Leader {
			e = nil // an earlier proposal succeeded but its answer was lost, or another request made the election
		}
		of[i].err, of[i].unclean = electionFault(e), list[i].Unclean
	}
	return err
}

// preferred returns the preferred leader, or an error if it cannot be elected or leads already.
func preferred(img *raft.Image, p *raft.Partition) (int32, error) {
	first := p.Replicas[0]
	switch {
	case p.Leader == first:
		return first, faultf(errcode.ElectionNotNeeded, "Leader election not needed for topic partition.")
	case !img.Live(first) || !slices.Contains(p.ISR, first):
		return first, faultf(errcode.PreferredLeaderNotAvailable, "The preferred leader was not available.")
	default:
		return first, nil
	}
}

// mayElectUncleanly reports whether the election may choose a replica that lacks committed records.
func mayElectUncleanly(img *raft.Image, p *raft.Partition) (bool, error) {
	may := func(id int32) bool { return img.Live(id) }
	switch {
	case p.Leader != raft.NoLeader:
		return false, faultf(errcode.ElectionNotNeeded, "Leader election not needed for topic partition.")
	case slices.ContainsFunc(p.ISR, may) || slices.ContainsFunc(p.ELR, may):
		return false, nil // a clean election is possible
	case !slices.ContainsFunc(p.Replicas, may):
		return false, faultf(errcode.EligibleLeadersNotAvailable, "No replica of the partition is alive.")
	default:
		return true, nil
	}
}

func electionFault(err error) error {
	switch {
	case errors.Is(err, raft.ElectionNotNeeded):
		return faultf(errcode.ElectionNotNeeded, "Leader election not needed for topic partition.")
	case errors.Is(err, raft.EligibleLeaderMissing):
		return faultf(errcode.EligibleLeadersNotAvailable, "Eligible topic partition leaders are not available.")
	case errors.Is(err, raft.InvalidPartitionEpoch), errors.Is(err, raft.StaleControllerEpoch):
		return faultf(errcode.NotController, "The partition or the controller changed meanwhile: try again.") // every admin client retries after this code
	default:
		return err
	}
}
