package membership

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"millrace/raft"
	"millrace/raft/transport"
)

// MethodLogSizes of the cluster port asks a broker for the sizes of some logs. The request is that of MethodLogEnds. The
// response is a JSON list of bytes in the same order, with 0 for a log that the broker does not have.
const MethodLogSizes = raft.FirstFreeMethod + 31

// logSizesTimeout limits the wait for the responses to MethodLogSizes.
const logSizesTimeout = time.Second

// pendingCopy is a partition that needs new replicas.
type pendingCopy struct {
	place  LogPlace
	leader int32
	adding []int32 // replicas that are being added and are not in sync yet
	queued int     // replicas on draining brokers whose reassignment has not begun
}

// pendingCopies returns the partitions that are being reassigned or that wait for a drain. Without a leader a partition
// has nothing to copy from, and is left out.
func pendingCopies(img *raft.Image) (copies []pendingCopy) {
	img.EachTopic(func(t *raft.Topic) bool {
		for index, p := range t.Partitions.All() {
			c := pendingCopy{place: LogPlace{t.ID, int32(index)}, leader: p.Leader}
			for _, id := range p.Replicas {
				switch b := img.Broker(id); {
				case b != nil && b.Draining && !slices.Contains(p.Removing, id):
					c.queued++
				case slices.Contains(p.Adding, id) && !slices.Contains(p.ISR, id):
					c.adding = append(c.adding, id)
				}
			}
			if p.Leader != raft.NoLeader && len(c.adding)+c.queued > 0 {
				copies = append(copies, c)
			}
		}
		return true
	})
	return copies
}

// remaining returns the bytes that the new replicas lack. sizes has the sizes of the logs by broker.
func (c *pendingCopy) remaining(sizes map[int32]map[LogPlace]int64) int64 {
	full := sizes[c.leader][c.place]
	sum := full * int64(c.queued)
	for _, id := range c.adding {
		sum += max(full-sizes[id][c.place], 0)
	}
	return sum
}

// bytesToCopy returns how many bytes reassignments and drains have left to copy. It returns nil if a broker does not report
// its sizes. While nothing moves it sends no request.
func (o *Operator) bytesToCopy(ctx context.Context, img *raft.Image) *int64 {
	copies, ask := pendingCopies(img), map[int32][]LogPlace{}
	for _, c := range copies {
		for _, id := range append([]int32{c.leader}, c.adding...) {
			ask[id] = append(ask[id], c.place)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, logSizesTimeout)
	defer cancel()
	sizes := map[int32]map[LogPlace]int64{}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for id, places := range ask {
		asking.Go(func() {
			if of, err := o.logSizesOf(ctx, id, places); err == nil {
				mu.Lock()
				defer mu.Unlock()
				sizes[id] = of
			}
		})
	}
	if asking.Wait(); len(sizes) < len(ask) {
		return nil
	}
	var sum int64
	for i := range copies {
		sum += copies[i].remaining(sizes)
	}
	return &sum
}

func (o *Operator) logSizesOf(ctx context.Context, id int32, places []LogPlace) (map[LogPlace]int64, error) {
	sizes := map[LogPlace]int64{}
	for part := range slices.Chunk(places, logPlacesMax) {
		list, err := o.askLogSizes(ctx, id, part)
		if err != nil {
			return nil, err
		}
		for i, place := range part {
			sizes[place] = list[i]
		}
	}
	return sizes, nil
}

func (o *Operator) askLogSizes(ctx context.Context, id int32, places []LogPlace) (sizes []int64, err error) {
	if id == o.opts.NodeID {
		return o.opts.logSizes(places), nil
	}
	to, known := o.meta.Target(id)
	if !known {
		return nil, ErrNoAddress
	}
	body, err := o.meta.Port().Call(ctx, to, MethodLogSizes, appendLogPlaces(nil, places))
	if err == nil && (json.Unmarshal(body, &sizes) != nil || len(sizes) != len(places)) {
		err = errors.New("malformed response about the sizes of logs")
	}
	return sizes, err
}

func (n *node) serveLogSizes() {
	n.meta.Port().Serve(MethodLogSizes, func(_ context.Context, _ transport.Identity, body []byte) ([]byte, error) {
		places, err := decodeLogPlaces(body)
		if err != nil {
			return nil, err
		}
		return json.Marshal(n.o.logSizes(places))
	})
}

// logSizes returns the sizes of this broker's logs.
func (o *Options) logSizes(places []LogPlace) []int64 {
	sizes := make([]int64, len(places))
	if o.Applied() == 0 {
		return sizes // there are no partitions yet
	}
	for i, at := range places {
		if t := o.Partitions().TopicByID(at.Topic); t != nil {
			if p := t.Partition(at.Partition); p != nil {
				sizes[i] = p.Log().SizeBytes()
			}
		}
	}
	return sizes
}
