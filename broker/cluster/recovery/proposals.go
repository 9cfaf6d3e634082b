package recovery

import (
	"slices"

	"millrace/raft"
)

// verdictsMax bounds the verdicts of one command, which must not exceed 1 MiB.
const verdictsMax = 5000

// Proposal is a command that carries out some verdicts.
type Proposal struct {
	Command raft.Command
	// Verdicts has, for each item of the command, the index of its verdict. It is -1 for an item that only prepares one.
	Verdicts []int
}

// Proposals returns the commands for verdicts that were made from an image. A wait that the image shows already needs none.
func Proposals(img *raft.Image, verdicts []raft.Verdict) (list []Proposal) {
	if img.Level < raft.RecoveryLevel {
		return proposalsForLeaders(img, verdicts)
	}
	var items batch[raft.Verdict]
	for i, v := range verdicts {
		r := img.TopicByID(v.TopicID).Partition(v.Partition).Recovery
		if r == nil || r.Wait != v.Action || !slices.Equal(r.Awaited, v.Nodes) {
			items.add(v, i)
		}
	}
	return items.proposals(func(some []raft.Verdict) raft.Command { return raft.RecoverPartitions{Verdicts: some} })
}

// proposalsForLeaders is Proposals below raft.RecoveryLevel, where the metadata has the candidate as leader and does not show its waits.
func proposalsForLeaders(img *raft.Image, verdicts []raft.Verdict) []Proposal {
	var changes batch[raft.ISRChangeV2]
	var elections batch[raft.Election]
	var leader *raft.Broker // of all partitions whose ISR changes, because only a candidate makes those verdicts
	for i, v := range verdicts {
		p := img.TopicByID(v.TopicID).Partition(v.Partition)
		alter := func(isr []int32, verdict int) {
			c := raft.ISRChange{TopicID: v.TopicID, Partition: v.Partition, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: v.PartitionEpoch}
			for _, id := range isr {
				c.ISR = append(c.ISR, raft.ISRMember{ID: id, BrokerEpoch: img.Broker(id).Epoch})
			}
			leader = img.Broker(p.Leader)
			changes.add(raft.ISRChangeV2{ISRChange: c}, verdict)
		}
		switch {
		case v.Action.Waits():
		case v.Action == raft.Lead:
			alter(p.ISR, i) // changes nothing but the partition epoch
		case v.Action == raft.ElectAnother && !slices.Contains(p.ISR, v.Broker) && !(p.Reassigning() && p.Eligible(v.Broker)):
			// An election from the ELR would end the candidate's eligibility. But a larger ISR may end a reassignment that removes the winner.
			alter(append(slices.Clone(p.ISR), v.Broker), -1)
		default:
			elections.add(raft.Election{
				TopicID: v.TopicID, Partition: v.Partition, PartitionEpoch: v.PartitionEpoch, Leader: v.Broker, Unclean: v.Action != raft.ElectAnother,
			}, i)
		}
	}
	return slices.Concat(
		elections.proposals(func(some []raft.Election) raft.Command {
			return raft.ElectLeaders{ControllerEpoch: img.Controller.Epoch, Partitions: some}
		}),
		changes.proposals(func(some []raft.ISRChangeV2) raft.Command {
			return raft.AlterPartitionsV2{BrokerID: leader.ID, BrokerEpoch: leader.Epoch, Partitions: some}
		}),
	)
}

// batch collects the items of commands of one kind.
type batch[T any] struct {
	items    []T
	verdicts []int
}

func (b *batch[T]) add(item T, verdict int) {
	b.items, b.verdicts = append(b.items, item), append(b.verdicts, verdict)
}

func (b *batch[T]) proposals(command func([]T) raft.Command) (list []Proposal) {
	for from := 0; from < len(b.items); from += verdictsMax {
		to := min(from+verdictsMax, len(b.items))
		list = append(list, Proposal{command(b.items[from:to]), b.verdicts[from:to]})
	}
	return list
}
