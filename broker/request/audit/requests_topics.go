package audit

import (
	"cmp"
	"encoding/base64"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func topicsToCreate(_ Names, q *kmsg.CreateTopicsRequest) (items []Item) {
	for _, t := range q.Topics {
		detail := Fields{"partitions": t.NumPartitions, "replication_factor": t.ReplicationFactor}
		if len(t.ReplicaAssignment) > 0 {
			replicas := map[int32][]int32{}
			for _, a := range t.ReplicaAssignment {
				replicas[a.Partition] = a.Replicas
			}
			detail = Fields{"partitions": len(replicas), "replicas": replicas}
		}
		for _, c := range t.Configs {
			detail.addSetting("set", c.Name, c.Value)
		}
		items = append(items, keyed(t.Topic, topic(t.Topic), detail))
	}
	return items
}

func topicsCreated(r *kmsg.CreateTopicsResponse, o *outcomes) {
	for _, t := range r.Topics {
		o.add(t.Topic, t.ErrorCode)
	}
}

func topicsToDelete(n Names, q *kmsg.DeleteTopicsRequest) (items []Item) {
	for _, name := range q.TopicNames {
		items = append(items, keyed(name, topic(name), nil))
	}
	for _, t := range q.Topics {
		if t.Topic != nil {
			items = append(items, keyed(*t.Topic, topic(*t.Topic), nil))
		} else {
			items = append(items, keyed(t.TopicID, topic(n.Topic(t.TopicID)), idOf(t.TopicID)))
		}
	}
	return items
}

func idOf(id [16]byte) Fields { return Fields{"topic_id": base64.RawURLEncoding.EncodeToString(id[:])} }

// topicsDeleted takes the items from the response: it has the name of a topic that this broker did not know before, and
// tells a topic that is named twice from one that is deleted.
func topicsDeleted(r *kmsg.DeleteTopicsResponse, o *outcomes) {
	asked := map[any]string{}
	for _, item := range o.items {
		asked[item.key] = item.Resource
	}
	o.items = nil
	for _, t := range r.Topics {
		var detail Fields
		if t.TopicID != [16]byte{} {
			detail = idOf(t.TopicID)
		}
		resource := topic(orElse(t.Topic, ""))
		if t.Topic == nil { // the response hides the name from a client that may not describe the topic
			resource = cmp.Or(asked[t.TopicID], resource)
		}
		o.items = append(o.items, NewItem(resource, detail).WithCode(t.ErrorCode))
	}
}

func partitionsToCreate(_ Names, q *kmsg.CreatePartitionsRequest) (items []Item) {
	for _, t := range q.Topics {
		items = append(items, keyed(t.Topic, topic(t.Topic), Fields{"partitions": t.Count}))
	}
	return items
}

func partitionsCreated(r *kmsg.CreatePartitionsResponse, o *outcomes) {
	for _, t := range r.Topics {
		o.add(t.Topic, t.ErrorCode)
	}
}

// ofPartition returns the item of one partition of a topic.
func ofPartition(name string, index int32, detail Fields) Item {
	detail["partition"] = index
	return keyed(partition{name, index}, topic(name), detail)
}

func recordsToDelete(_ Names, q *kmsg.DeleteRecordsRequest) (items []Item) {
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			items = append(items, ofPartition(t.Topic, p.Partition, Fields{"before_offset": p.Offset}))
		}
	}
	return items
}

// recordsDeleted adds the new log start offset, because a request may ask for -1, the high watermark. The response has the
// partitions in the order of the request.
func recordsDeleted(r *kmsg.DeleteRecordsResponse, o *outcomes) {
	i := 0
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			key := partition{t.Topic, p.Partition}
			if o.add(key, p.ErrorCode); p.LowWatermark >= 0 && i < len(o.items) && o.items[i].key == key {
				o.items[i].addDetail("log_start_offset", p.LowWatermark)
			}
			i++
		}
	}
}

func leadersToElect(_ Names, q *kmsg.ElectLeadersRequest) (items []Item) {
	if q.Topics == nil {
		return []Item{NewItem(Cluster, Fields{"unclean": q.ElectionType != 0})}
	}
	for _, t := range q.Topics {
		for _, index := range t.Partitions {
			items = append(items, ofPartition(t.Topic, index, Fields{"unclean": q.ElectionType != 0}))
		}
	}
	return items
}

// leadersElected adds the partitions that only the response names to a request for all partitions.
func leadersElected(r *kmsg.ElectLeadersResponse, o *outcomes) {
	all := len(o.items) == 1 && o.items[0].key == nil
	o.whole(r.ErrorCode)
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			if o.add(partition{t.Topic, p.Partition}, p.ErrorCode); all {
				item := keyed(partition{t.Topic, p.Partition}, topic(t.Topic), nil)
				item.Detail = o.items[0].Detail
				item.addDetail("partition", p.Partition)
				o.items = append(o.items, item)
			}
		}
	}
}

func partitionsToReassign(_ Names, q *kmsg.AlterPartitionAssignmentsRequest) (items []Item) {
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			detail := Fields{"replicas": p.Replicas}
			if p.Replicas == nil {
				detail = Fields{"cancel": true}
			}
			items = append(items, ofPartition(t.Topic, p.Partition, detail))
		}
	}
	return items
}

func partitionsReassigned(r *kmsg.AlterPartitionAssignmentsResponse, o *outcomes) {
	o.top(r.ErrorCode)
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			o.add(partition{t.Topic, p.Partition}, p.ErrorCode)
		}
	}
}

func replicasToMove(_ Names, q *kmsg.AlterReplicaLogDirsRequest) (items []Item) {
	for _, d := range q.Dirs {
		for _, t := range d.Topics {
			for _, index := range t.Partitions {
				items = append(items, ofPartition(t.Topic, index, Fields{"dir": d.Dir}))
			}
		}
	}
	return items
}

func replicasMoved(r *kmsg.AlterReplicaLogDirsResponse, o *outcomes) {
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			o.add(partition{t.Topic, p.Partition}, p.ErrorCode)
		}
	}
}

func markersToWrite(_ Names, q *kmsg.WriteTxnMarkersRequest) (items []Item) {
	for _, m := range q.Markers {
		for _, t := range m.Topics {
			for _, index := range t.Partitions {
				items = append(items, ofPartition(t.Topic, index, Fields{"producer_id": m.ProducerID, "producer_epoch": m.ProducerEpoch, "commit": m.Committed}))
			}
		}
	}
	return items
}

func markersWritten(r *kmsg.WriteTxnMarkersResponse, o *outcomes) {
	for _, m := range r.Markers {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				o.add(partition{t.Topic, p.Partition}, p.ErrorCode)
			}
		}
	}
}
