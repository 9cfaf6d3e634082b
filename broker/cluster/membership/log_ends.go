package membership

import (
	"context"
	"maps"
	"slices"

	"millrace/broker/cluster/roles"
	"millrace/broker/replica"
	"millrace/engine/dirs"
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
		epoch, end := roles.LogEnd(n.dirs, n.partitions(), p.key())
		out = appendLogEnd(out, epoch, end)
	}
	return out
}

func (p LogPlace) key() dirs.Key { return dirs.Key{Topic: p.Topic, Partition: p.Partition} }

// partitions returns nil before the first image is applied.
func (n *node) partitions() *replica.Set {
	if n.o.Applied() == 0 {
		return nil
	}
	return n.o.Partitions()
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
	return n.holdBallot(ctx, roles.NewBallot(n.meta.Image(), list, true))
}

// chooseForController is ChooseGreatest for the elections that no operator has asked for.
func (n *node) chooseForController(ctx context.Context, list []raft.Election) (all bool) {
	return n.holdBallot(ctx, roles.NewBallot(n.meta.Image(), list, false))
}

// holdBallot asks the candidates of a ballot and closes it. It reports whether all of them have responded.
func (n *node) holdBallot(ctx context.Context, b *roles.Ballot) (all bool) {
	ask := map[int32][]LogPlace{}
	for id, keys := range b.Questions {
		for _, k := range keys {
			ask[id] = append(ask[id], LogPlace{k.Topic, k.Partition})
		}
	}
	answers, all := n.LogEnds(ctx, ask)
	for id, ends := range answers {
		for place, e := range ends {
			e.Broker = id
			b.Add(place.key(), e)
		}
	}
	b.Close()
	return all
}
