package membership

import (
	"context"
	"maps"
	"slices"

	"millrace/raft"
	"millrace/raft/calls"
	"millrace/raft/controller"
	"millrace/raft/transport"
)

// ServeLogEnds answers the questions of other brokers.
func (n *node) ServeLogEnds() {
	logEndsMethod.Serve(n.meta, func(_ context.Context, _ transport.Identity, body []byte) ([]byte, error) {
		places, err := decodeLogPlaces(body)
		if err != nil {
			return nil, err
		}
		return n.ownLogEnds(places), nil
	})
}

func (n *node) ownLogEnds(places []LogPlace) []byte {
	var out []byte
	for _, p := range places {
		if l := n.dirs.Log(p.Topic, p.Partition); l != nil && l.Quarantined() == "" && !n.stopped(p) {
			out = appendLogEnd(out, l.LastEpoch(), l.AppendedEnd())
		} else {
			out = appendLogEnd(out, -1, -1)
		}
	}
	return out
}

// stopped reports whether the replica on this broker is out of service until a restart.
func (n *node) stopped(at LogPlace) bool {
	if n.o.Applied() == 0 {
		return false // there are no partitions yet
	}
	t := n.o.Partitions().TopicByID(at.Topic)
	return t != nil && t.Partition(at.Partition) != nil && t.Partition(at.Partition).Stopped()
}

// LogEnds implements Member.
func (n *node) LogEnds(ctx context.Context, ask map[int32][]LogPlace) (out map[int32]map[LogPlace]controller.LogEnd, all bool) {
	out = map[int32]map[LogPlace]controller.LogEnd{}
	for id := range ask {
		out[id] = map[LogPlace]controller.LogEnd{}
	}
	_, failed := calls.Each(maps.Keys(ask), func(id int32) (calls.None, error) { return calls.None{}, n.addLogEnds(ctx, id, ask[id], out[id]) })
	for id, err := range failed {
		n.log.Warn("broker did not report its log ends", "broker", id, "error", err)
	}
	return out, len(failed) == 0
}

// addLogEnds adds the log ends of one broker to out. After an error out has those that have arrived before it.
func (n *node) addLogEnds(ctx context.Context, id int32, places []LogPlace, out map[LogPlace]controller.LogEnd) (err error) {
	for part := range slices.Chunk(places, logPlacesMax) {
		var body []byte
		if id == n.o.NodeID {
			body = n.ownLogEnds(part)
		} else if body, err = logEndsMethod.Call(ctx, n.meta, id, appendLogPlaces(nil, part)); err != nil {
			return err
		}
		ends, err := decodeLogEnds(body, part)
		if err != nil {
			return err
		}
		maps.Copy(out, ends)
	}
	return nil
}

// ChooseGreatest implements Member.
func (n *node) ChooseGreatest(ctx context.Context, list []raft.Election) (all bool) {
	return n.chooseAmong(ctx, list, (*raft.Image).Serves)
}

// chooseForController is ChooseGreatest for the elections that no operator has asked for.
func (n *node) chooseForController(ctx context.Context, list []raft.Election) (all bool) {
	return n.chooseAmong(ctx, list, controller.UncleanCandidate)
}

// chooseAmong names the candidate with the greatest log in each unclean election. It leaves an election as it is if no
// candidate has responded.
func (n *node) chooseAmong(ctx context.Context, list []raft.Election, candidate func(*raft.Image, *raft.Partition, int32) bool) (all bool) {
	img := n.meta.Image()
	ask := map[int32][]LogPlace{}
	for i := range list {
		p := img.TopicByID(list[i].TopicID).Partition(list[i].Partition)
		if !list[i].Unclean || p == nil {
			continue
		}
		for _, id := range p.Replicas {
			if candidate(img, p, id) {
				ask[id] = append(ask[id], LogPlace{list[i].TopicID, list[i].Partition})
			}
		}
	}
	if len(ask) == 0 {
		return true
	}
	found := map[LogPlace][]controller.LogEnd{}
	answers, all := n.LogEnds(ctx, ask)
	for id, ends := range answers {
		for place, e := range ends {
			e.Broker = id
			found[place] = append(found[place], e)
		}
	}
	for i := range list {
		if ends := found[LogPlace{list[i].TopicID, list[i].Partition}]; list[i].Unclean && len(ends) > 0 {
			list[i].Leader = controller.Recover(ends)
		}
	}
	return all
}
