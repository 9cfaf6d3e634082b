package compare

import (
	"slices"

	"millrace/internal/disabledrules"
	"millrace/raft"
)

// handover collects the commands of one round.
type handover struct {
	img       *raft.Image
	changes   raft.AlterPartitionsV2
	elections raft.ElectLeaders
}

func newHandover(img *raft.Image, self int32) *handover {
	return &handover{
		img: img, changes: raft.AlterPartitionsV2{BrokerID: self, BrokerEpoch: img.Broker(self).Epoch},
		elections: raft.ElectLeaders{ControllerEpoch: img.Controller.Epoch},
	}
}

// yield adds the next step towards the election of e.greatest, and reports whether that is the election itself.
func (h *handover) yield(e *entry) (elects bool) {
	if order(e.log, e.own) > 0 {
		e.p.Yield(e.log.Epoch, e.log.End)
	} else {
		e.p.Yield(e.meta.LeaderEpoch+1, 0) // only a record of the next leader shows that this log was truncated
	}
	// An election from the ELR would replace the ISR, and this replica would no longer be eligible.
	if !slices.Contains(e.meta.ISR, e.greatest) && !(disabledrules.HandOverUnadmitted && eligible(e.meta, e.greatest)) {
		e.admitting = e.meta.PartitionEpoch
		h.alter(e, append(slices.Clone(e.meta.ISR), e.greatest))
		return false
	}
	if len(h.elections.Partitions) == changesMax {
		return false
	}
	h.elections.Partitions = append(h.elections.Partitions, raft.Election{
		TopicID: e.p.TopicID, Partition: e.p.Index, PartitionEpoch: e.meta.PartitionEpoch, Leader: e.greatest,
	})
	return true
}

// acceptLoss adds the unclean election of the broker with the greatest log. It gives up the records that this log lacks.
func (h *handover) acceptLoss(e *entry, leader int32, out *Outcome) {
	if len(h.elections.Partitions) == changesMax {
		return
	}
	e.admitting = e.meta.PartitionEpoch
	h.elections.Partitions = append(h.elections.Partitions, raft.Election{
		TopicID: e.p.TopicID, Partition: e.p.Index, PartitionEpoch: e.meta.PartitionEpoch, Leader: leader, Unclean: true,
	})
	end := e.own.End
	if leader == e.greatest {
		end = e.log.End
	}
	out.Losses = append(out.Losses, Loss{e.p, leader, end, e.awaited()})
}

// alter proposes an ISR.
func (h *handover) alter(e *entry, isr []int32) {
	if len(h.changes.Partitions) == changesMax {
		return
	}
	c := raft.ISRChange{TopicID: e.p.TopicID, Partition: e.p.Index, LeaderEpoch: e.meta.LeaderEpoch, PartitionEpoch: e.meta.PartitionEpoch}
	for _, id := range isr {
		c.ISR = append(c.ISR, raft.ISRMember{ID: id, BrokerEpoch: h.img.Broker(id).Epoch})
	}
	h.changes.Partitions = append(h.changes.Partitions, raft.ISRChangeV2{ISRChange: c})
}

func (h *handover) commands() (list []raft.Command) {
	if len(h.elections.Partitions) > 0 {
		list = append(list, h.elections)
	}
	if len(h.changes.Partitions) > 0 {
		list = append(list, h.changes)
	}
	return list
}
