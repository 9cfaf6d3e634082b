package membership

import (
	"context"

	"millrace/broker/cluster/recovery"
)

// EndedWait is a partition that goes on without some of its replicas.
type EndedWait struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// Leader is the node with the longest log, and End the offset from which the partition goes on.
	Leader  int32   `json:"leader"`
	End     int64   `json:"end"`
	Without []int32 `json:"without"`
}

// EndedWaits is the result of EndCachingWaits.
type EndedWaits struct {
	Ended []EndedWait `json:"ended"`
	// Undecided counts the partitions that may still wait, because a running node has not responded in time or the metadata has changed.
	Undecided int `json:"undecided"`
}

// EndCachingWaits lets all partitions go on that wait for a node because it may have cached records which the other replicas have lost.
// With dryRun it changes nothing.
func (o *Operator) EndCachingWaits(ctx context.Context, dryRun bool) (EndedWaits, error) {
	if o.alone != nil {
		return EndedWaits{}, o.alone
	}
	img, err := o.meta.Latest(ctx)
	if err != nil {
		return EndedWaits{}, err
	}
	var places []LogPlace
	for _, t := range img.SortedTopics() {
		for i := range t.Partitions.Len() {
			places = append(places, LogPlace{t.ID, int32(i)})
		}
	}
	out, undecided := o.endWaits(ctx, places, recovery.CommandedForCaching, dryRun)
	result := EndedWaits{Undecided: undecided}
	for _, v := range out {
		result.Ended = append(result.Ended, EndedWait{v.Topic, v.Partition, v.Broker, v.End, v.Nodes})
	}
	return result, nil
}
