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

// EndCachingWaits lets all partitions go on that wait for a node because it may have cached records which the other replicas have lost.
// It returns them. With dryRun it changes nothing.
func (o *Operator) EndCachingWaits(ctx context.Context, dryRun bool) ([]EndedWait, error) {
	if o.alone != nil {
		return nil, o.alone
	}
	img, err := o.meta.Latest(ctx)
	if err != nil {
		return nil, err
	}
	var places []LogPlace
	for _, t := range img.SortedTopics() {
		for i := range t.Partitions.Len() {
			places = append(places, LogPlace{t.ID, int32(i)})
		}
	}
	ended := []EndedWait{}
	for _, v := range o.endWaits(ctx, places, recovery.CommandedForCaching, dryRun) {
		ended = append(ended, EndedWait{v.Topic, v.Partition, v.Broker, v.End, v.Nodes})
	}
	return ended, ctx.Err()
}
