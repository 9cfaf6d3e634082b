package coordinatorapi

import (
	"millrace/broker/request"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fillShareLags sets the lag of each partition in an answer: the records up to the high watermark that are not done. On
// entry, Lag is the number of records above the start offset that are done, from the coordinator. fillShareLags asks the
// partitions' leaders, and calls done when all have answered. The lag is -1 if a leader does not answer.
func (h *Handlers) fillShareLags(resp *kmsg.DescribeShareGroupOffsetsResponse, done func()) {
	type place struct {
		topic string
		at    *kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
	}
	var open []place
	for i := range resp.Groups {
		for j := range resp.Groups[i].Topics {
			t := &resp.Groups[i].Topics[j]
			for k := range t.Partitions {
				if t.Partitions[k].Lag >= 0 {
					open = append(open, place{t.Topic, &t.Partitions[k]})
				}
			}
		}
	}
	all := request.NewMerger(len(open), done)
	for _, p := range open {
		h.router.AskHighWatermark(p.topic, p.at.Partition, func(end int64) {
			all.Part(func() {
				if end < 0 {
					p.at.Lag = -1
					return
				}
				p.at.Lag = max(end-p.at.StartOffset-p.at.Lag, 0)
			})
		})
	}
}
