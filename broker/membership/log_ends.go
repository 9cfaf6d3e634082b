package membership

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"sync"

	"millrace/raft"
	"millrace/raft/controller"
	"millrace/raft/transport"
)

// MethodLogEnds of the cluster port asks a broker where its logs end. The controller uses it before an unclean election to
// find the replica that lacks the fewest records.
//
//	question  for each log: topic id (16 bytes), partition (uvarint)
//	answer    for each log, in the same order: leader epoch of the newest batch, end (varints)
//
// The answer is -1 and -1 for a log that is missing, stopped or damaged. A damaged log may lack records before its end.
const MethodLogEnds = raft.FirstFreeMethod + 16

// LogPlace names a log of any broker.
type LogPlace struct {
	Topic     raft.UUID
	Partition int32
}

// logPlacesMax bounds one question.
const logPlacesMax = 10_000

var errLogEnds = errors.New("malformed request or response about log end offsets")

func appendLogPlaces(b []byte, places []LogPlace) []byte {
	for _, p := range places {
		b = append(b, p.Topic[:]...)
		b = binary.AppendUvarint(b, uint64(p.Partition))
	}
	return b
}

func decodeLogPlaces(b []byte) ([]LogPlace, error) {
	var out []LogPlace
	for len(b) > 0 {
		var p LogPlace
		if len(b) < len(p.Topic) || len(out) == logPlacesMax {
			return nil, errLogEnds
		}
		b = b[copy(p.Topic[:], b):]
		n, size := binary.Uvarint(b)
		if size <= 0 || n > 1<<31-1 {
			return nil, errLogEnds
		}
		p.Partition, b = int32(n), b[size:]
		out = append(out, p)
	}
	return out, nil
}

func appendLogEnd(b []byte, epoch int32, end int64) []byte {
	return binary.AppendVarint(binary.AppendVarint(b, int64(epoch)), end)
}

// decodeLogEnds decodes an answer. Logs that the broker does not have are omitted.
func decodeLogEnds(b []byte, places []LogPlace) (map[LogPlace]controller.LogEnd, error) {
	out := map[LogPlace]controller.LogEnd{}
	for _, p := range places {
		epoch, n := binary.Varint(b)
		if n <= 0 || epoch < -1 || epoch > 1<<31-1 {
			return nil, errLogEnds
		}
		b = b[n:]
		end, n := binary.Varint(b)
		if n <= 0 || end < -1 {
			return nil, errLogEnds
		}
		if b = b[n:]; end >= 0 {
			out[p] = controller.LogEnd{Epoch: int32(epoch), End: end}
		}
	}
	if len(b) > 0 {
		return nil, errLogEnds
	}
	return out, nil
}

// ServeLogEnds answers the questions of other brokers.
func (n *node) ServeLogEnds() {
	n.meta.Port().Serve(MethodLogEnds, func(_ context.Context, _ transport.Identity, body []byte) ([]byte, error) {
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
	out, all = map[int32]map[LogPlace]controller.LogEnd{}, true
	var mu sync.Mutex
	var asking sync.WaitGroup
	for id, places := range ask {
		asking.Go(func() {
			ends, err := n.logEndsOf(ctx, id, places)
			if err != nil {
				n.log.Warn("broker did not report its log ends", "broker", id, "error", err)
			}
			mu.Lock()
			all = all && err == nil
			out[id] = ends
			mu.Unlock()
		})
	}
	asking.Wait()
	return out, all
}

func (n *node) logEndsOf(ctx context.Context, id int32, places []LogPlace) (map[LogPlace]controller.LogEnd, error) {
	out := map[LogPlace]controller.LogEnd{}
	for len(places) > 0 {
		part := places[:min(len(places), logPlacesMax)]
		places = places[len(part):]
		var body []byte
		if id == n.o.NodeID {
			body = n.ownLogEnds(part)
		} else {
			to, ok := n.meta.Target(id)
			if !ok {
				return out, ErrNoAddress
			}
			var err error
			if body, err = n.meta.Port().Call(ctx, to, MethodLogEnds, appendLogPlaces(nil, part)); err != nil {
				return out, err
			}
		}
		ends, err := decodeLogEnds(body, part)
		if err != nil {
			return out, err
		}
		maps.Copy(out, ends)
	}
	return out, nil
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
