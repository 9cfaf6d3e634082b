package testcluster

import (
	"time"

	"millrace/engine/batch"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// requestTimeoutMillis is the timeout that the requests of this package carry.
const requestTimeoutMillis = int32(ClientPatience / time.Millisecond)

// CreateRequest returns a CreateTopics request.
func CreateRequest(topics ...kmsg.CreateTopicsRequestTopic) *kmsg.CreateTopicsRequest {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis, req.Topics = requestTimeoutMillis, topics
	return req
}

// NewTopic returns a topic for CreateRequest, with settings: names and values by turns.
func NewTopic(name string, partitions int32, rf int16, configs ...string) kmsg.CreateTopicsRequestTopic {
	q := kmsg.NewCreateTopicsRequestTopic()
	q.Topic, q.NumPartitions, q.ReplicationFactor = name, partitions, rf
	return Configured(q, configs...)
}

// Configured is a new topic with settings: names and values by turns.
func Configured(q kmsg.CreateTopicsRequestTopic, configs ...string) kmsg.CreateTopicsRequestTopic {
	for i := 0; i < len(configs); i += 2 {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = configs[i], kmsg.StringPtr(configs[i+1])
		q.Configs = append(q.Configs, c)
	}
	return q
}

// TopicOn is a topic with one partition on these brokers.
func TopicOn(name string, replicas ...int32) kmsg.CreateTopicsRequestTopic {
	q := NewTopic(name, -1, -1)
	a := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
	a.Replicas = replicas
	q.ReplicaAssignment = append(q.ReplicaAssignment, a)
	return q
}

// ElectRequest returns an ElectLeaders request for a topic's first partition.
func ElectRequest(kind int8, topic string) *kmsg.ElectLeadersRequest {
	req := kmsg.NewPtrElectLeadersRequest()
	req.ElectionType, req.TimeoutMillis = kind, requestTimeoutMillis
	rt := kmsg.NewElectLeadersRequestTopic()
	rt.Topic, rt.Partitions = topic, []int32{0}
	req.Topics = append(req.Topics, rt)
	return req
}

// ReassignRequest returns a request that moves a topic's first partition to these replicas.
func ReassignRequest(topic string, replicas []int32, anyFactor bool) *kmsg.AlterPartitionAssignmentsRequest {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.TimeoutMillis, req.AllowReplicationFactorChange = requestTimeoutMillis, anyFactor
	rt := kmsg.NewAlterPartitionAssignmentsRequestTopic()
	rt.Topic = topic
	rp := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
	rp.Replicas = replicas
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	return req
}

// BrokerConfigRequest returns a request that changes one dynamic setting of a broker, or of all if broker is empty.
func BrokerConfigRequest(broker, name, value string) *kmsg.IncrementalAlterConfigsRequest {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	rr := kmsg.NewIncrementalAlterConfigsRequestResource()
	rr.ResourceType, rr.ResourceName = kmsg.ConfigResourceTypeBroker, broker
	rc := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	rc.Name, rc.Value = name, kmsg.StringPtr(value)
	rr.Configs = append(rr.Configs, rc)
	req.Resources = append(req.Resources, rr)
	return req
}

// FetchRequest asks for partitions of one topic.
func FetchRequest(version int16, topic string, partitions ...int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MinBytes, req.MaxBytes = version, 1, 1<<20
	ft := kmsg.NewFetchRequestTopic()
	ft.Topic = topic
	for _, p := range partitions {
		fp := kmsg.NewFetchRequestTopicPartition()
		fp.Partition, fp.PartitionMaxBytes = p, 1<<20
		ft.Partitions = append(ft.Partitions, fp)
	}
	req.Topics = append(req.Topics, ft)
	return req
}

// LatestOffsets asks for the end of partitions of apisTopic.
func LatestOffsets(partitions ...int32) *kmsg.ListOffsetsRequest {
	req, rt := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopic()
	req.Version, rt.Topic = 7, CallerTopic
	for _, partition := range partitions {
		rp := kmsg.NewListOffsetsRequestTopicPartition()
		rp.Partition, rp.Timestamp = partition, TimestampLatest
		rt.Partitions = append(rt.Partitions, rp)
	}
	req.Topics = append(req.Topics, rt)
	return req
}

// FirstOffset returns the offset of the first partition in a ListOffsets response.
func FirstOffset(r kmsg.Response) int64 {
	return r.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
}

// VersionsRequest returns an ApiVersions request with the name of a client's software.
func VersionsRequest(version int16, software string) *kmsg.ApiVersionsRequest {
	r := kmsg.NewPtrApiVersionsRequest()
	r.Version, r.ClientSoftwareName, r.ClientSoftwareVersion = version, software, "1"
	return r
}

// Batch is a batch with one record of about n bytes.
func Batch(n int) []byte {
	build := batch.NewBuilder(0, 0)
	build.Append(1, nil, make([]byte, n), nil)
	return build.Build()
}

// ProduceRequest is a request with one batch for a topic's first partition.
func ProduceRequest(topic string, acks int16, records []byte) *kmsg.ProduceRequest {
	req := kmsg.NewPtrProduceRequest()
	req.Version, req.Acks, req.TimeoutMillis = 9, acks, requestTimeoutMillis
	rt := kmsg.NewProduceRequestTopic()
	rt.Topic = topic
	rp := kmsg.NewProduceRequestTopicPartition()
	rp.Records = records
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	return req
}
