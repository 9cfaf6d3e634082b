package producers

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"millrace/engine/batch"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Merge returns the report of a cluster whose nodes were watched at the same time.
func Merge(observations []Observation) *Report {
	r := &Report{Producers: []Producer{}, Nodes: []Node{}}
	var all []Usage
	var length time.Duration
	slices.SortFunc(observations, func(a, b Observation) int { return cmp.Compare(a.Node.ID, b.Node.ID) })
	for i := range observations {
		o := &observations[i]
		if o.Refusal != "" {
			r.Missing = append(r.Missing, fmt.Sprintf("node %d %s: its producers are missing", o.Node.ID, o.Refusal))
			continue
		}
		all, r.Nodes = append(all, o.Usages...), append(r.Nodes, o.Node)
		r.UnlistedBatches += o.Unlisted
		length += o.Length
	}
	r.Seconds = ratio(length.Seconds(), len(r.Nodes))
	joinNumbered(all)
	usages, unlisted := combine(all)
	r.UnlistedBatches += unlisted
	partitions := map[Client]int{}
	for i := range usages {
		partitions[usages[i].Client] += usages[i].TopicPartitions
	}
	for i := range usages {
		p := usages[i].producer(r.Seconds)
		p.Advice = advise(&subject{
			Producer: &p, requests: float64(usages[i].Count), streams: usages[i].Streams, clientPartitions: partitions[p.Client], nodes: r.Nodes,
			caching: usages[i].Caching,
		})
		r.Producers = append(r.Producers, p)
	}
	return r
}

// numberedID matches the default client ids of the Java client, kafka-python and aiokafka, which count the producers of a process.
var numberedID = regexp.MustCompile(`^((?:kafka-python-|aiokafka-)?producer-)\d+$`)

// numberedMin is how many numbered producers with a single request are taken for those of one program.
const numberedMin = 4

// joinNumbered gives the client id "producer-*" to the producers of a program that creates one for each record, so that they get one row.
func joinNumbered(all []Usage) {
	programs := map[rowKey][]*Usage{}
	for i := range all {
		if m := numberedID.FindStringSubmatch(all[i].Client.ClientID); m != nil && all[i].Count == 1 {
			k := rowKey{all[i].Client, all[i].Topic}
			k.ClientID = m[1] + "*"
			programs[k] = append(programs[k], &all[i])
		}
	}
	for k, usages := range programs {
		if len(usages) >= numberedMin {
			for _, u := range usages {
				u.Client = k.Client
			}
		}
	}
}

// producer computes the rates and means of a window of so many seconds.
func (u *Usage) producer(seconds float64) Producer {
	share := func(d time.Duration) float64 { return min(1, ratio(d.Seconds(), seconds*float64(u.Connections))) }
	p := Producer{
		Client: u.Client, Library: libraryOf(u.Client, u.ProduceVersion, u.LikeKafkaJS), Topic: u.Topic,
		RecordsPerSecond: ratio(u.Records, seconds), BytesPerSecond: ratio(u.bytes(), seconds), BatchesPerSecond: ratio(u.Accepted, seconds),
		RecordsPerBatch: ratio(u.Records, u.Accepted), BytesPerBatch: ratio(u.bytes(), u.Accepted), LargestBatch: u.Largest,
		Codec: batch.Codec(slices.Index(u.Bytes[:], slices.Max(u.Bytes[:]))).String(),
		Acks:  strconv.Itoa(int(u.Acks)), Idempotent: u.Idempotent, Transactional: u.Transactional,
		Partitions: u.Written.size(), TopicPartitions: u.TopicPartitions, Refused: ratio(u.Refused, u.Refused+u.Accepted),
		Connections: u.Connections, RequestsPerSecond: ratio(u.Count, seconds), InFlight: ratio(u.InFlightSum, u.Count), InFlightMax: u.InFlightMax,
		RequestMillis: ratio(u.Time, u.Count) / float64(time.Millisecond),
		Waiting:       share(u.Busy), Checking: share(u.Checking), Stalled: share(u.Stalled), Throttled: share(u.Throttled),
		Held: share(u.Held), Fresh: ratio(u.Fresh, u.Count), Yielding: share(u.Yielding),
	}
	if u.Acks == -1 {
		p.Acks = "all"
	}
	if u.LastError != 0 {
		p.Error = kerr.TypedErrorForCode(u.LastError).Message
	}
	return p
}
