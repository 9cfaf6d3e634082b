package testcluster

import (
	"fmt"
	"time"

	"millrace/broker/monitor/telemetry"
	"millrace/broker/request/topicname"
	"millrace/engine/batch"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Valid makes a request that the broker must answer without an error.
func (a *Caller) Valid(key, version int16) kmsg.Request {
	a.T.Helper()
	req := kmsg.RequestForKey(key)
	req.SetVersion(version)
	switch r := req.(type) {
	case *kmsg.ProduceRequest:
		batch := batch.NewBuilder(0, 0)
		batch.Append(time.Now().UnixMilli(), []byte("k"), []byte("v"), nil)
		r.Acks, r.TimeoutMillis = -1, 10_000
		rt := kmsg.NewProduceRequestTopic()
		rt.Topic, rt.TopicID = CallerTopic, a.TopicID
		rp := kmsg.NewProduceRequestTopicPartition()
		rp.Records = batch.Build()
		rt.Partitions = append(rt.Partitions, rp)
		r.Topics = append(r.Topics, rt)
	case *kmsg.FetchRequest:
		r.MaxWaitMillis, r.MinBytes, r.MaxBytes = 1000, 1, 1<<20
		rt := kmsg.NewFetchRequestTopic()
		rt.Topic, rt.TopicID = CallerTopic, a.TopicID
		rp := kmsg.NewFetchRequestTopicPartition()
		rp.PartitionMaxBytes = 1 << 20
		rt.Partitions = append(rt.Partitions, rp)
		r.Topics = append(r.Topics, rt)
	case *kmsg.ListOffsetsRequest:
		rt := kmsg.NewListOffsetsRequestTopic()
		rt.Topic = CallerTopic
		rp := kmsg.NewListOffsetsRequestTopicPartition()
		rp.Timestamp = -1
		rt.Partitions = append(rt.Partitions, rp)
		r.Topics = append(r.Topics, rt)
	case *kmsg.MetadataRequest:
		rt := kmsg.NewMetadataRequestTopic()
		rt.Topic = kmsg.StringPtr(CallerTopic)
		r.Topics = append(r.Topics, rt)
	case *kmsg.OffsetCommitRequest:
		r.Group, r.Generation, r.RetentionTimeMillis = a.Fresh("group"), -1, -1
		rt := kmsg.NewOffsetCommitRequestTopic()
		rt.Topic, rt.TopicID = CallerTopic, a.TopicID
		rp := kmsg.NewOffsetCommitRequestTopicPartition()
		rp.Offset = 3
		rt.Partitions = append(rt.Partitions, rp)
		r.Topics = append(r.Topics, rt)
	case *kmsg.OffsetFetchRequest:
		r.Group = a.Group()
		rt := kmsg.NewOffsetFetchRequestTopic()
		rt.Topic, rt.Partitions = CallerTopic, []int32{0}
		r.Topics = append(r.Topics, rt)
		rg := kmsg.NewOffsetFetchRequestGroup()
		gt := kmsg.NewOffsetFetchRequestGroupTopic()
		gt.Topic, gt.TopicID, gt.Partitions = CallerTopic, a.TopicID, []int32{0}
		rg.Group, rg.Topics = r.Group, append(rg.Topics, gt)
		r.Groups = append(r.Groups, rg)
	case *kmsg.FindCoordinatorRequest:
		r.CoordinatorKey, r.CoordinatorKeys = "g", []string{"g", "h"}
	case *kmsg.JoinGroupRequest:
		return a.Join(a.Fresh("group"), version)
	case *kmsg.SyncGroupRequest:
		j := a.Call(a.Join(a.Fresh("group"), 5)).(*kmsg.JoinGroupResponse)
		return a.Sync(fmt.Sprintf("group-%d", a.Seq-2), j.MemberID, j.Generation, version)
	case *kmsg.HeartbeatRequest:
		r.Group, r.MemberID, r.Generation = a.Member()
	case *kmsg.LeaveGroupRequest:
		r.Group, r.MemberID, _ = a.Member()
		m := kmsg.NewLeaveGroupRequestMember()
		m.MemberID = r.MemberID
		r.Members = append(r.Members, m)
	case *kmsg.ConsumerGroupHeartbeatRequest:
		r.Group, r.MemberID, r.RebalanceTimeoutMillis = a.Fresh("consumers"), "member", 10_000
		r.SubscribedTopicNames, r.Topics = []string{CallerTopic}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	case *kmsg.ConsumerGroupDescribeRequest:
		join := a.Valid(int16(kmsg.ConsumerGroupHeartbeat), 1).(*kmsg.ConsumerGroupHeartbeatRequest)
		a.Call(join)
		r.Groups = []string{join.Group}
	case *kmsg.StreamsGroupHeartbeatRequest:
		r.Group, r.MemberID, r.RebalanceTimeoutMillis, r.ProcessID = a.Fresh("streams"), "member", 10_000, kmsg.StringPtr("process")
		r.ActiveTasks, r.StandbyTasks, r.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
		s := kmsg.NewStreamsGroupHeartbeatRequestTopologySubtopology()
		s.SubtopologyID, s.SourceTopics = "0", []string{CallerTopic}
		t := kmsg.NewStreamsGroupHeartbeatRequestTopology()
		t.Subtopologies = append(t.Subtopologies, s)
		r.Topology = &t
	case *kmsg.StreamsGroupTopologyDescriptionUpdateRequest:
		r.Group, r.MemberID = a.Fresh("streams"), "member"
	case *kmsg.StreamsGroupDescribeRequest:
		join := a.Valid(int16(kmsg.StreamsGroupHeartbeat), 0).(*kmsg.StreamsGroupHeartbeatRequest)
		a.Call(join)
		r.Groups = []string{join.Group}
	case *kmsg.ShareGroupHeartbeatRequest:
		r.GroupID, r.MemberID, r.SubscribedTopicNames = a.Fresh("share"), "member", []string{CallerTopic}
	case *kmsg.ShareGroupDescribeRequest:
		r.GroupIDs = []string{a.shareGroup(true)}
	case *kmsg.ShareFetchRequest:
		r.GroupID, r.MemberID = kmsg.StringPtr(a.shareGroup(true)), kmsg.StringPtr("member")
		r.MaxBytes, r.MaxRecords = 1<<20, 10
		rt := kmsg.NewShareFetchRequestTopic()
		rt.TopicID = a.TopicID
		rt.Partitions = append(rt.Partitions, kmsg.NewShareFetchRequestTopicPartition())
		r.Topics = append(r.Topics, rt)
	case *kmsg.ShareAcknowledgeRequest:
		first := a.Valid(int16(kmsg.ShareFetch), version).(*kmsg.ShareFetchRequest)
		a.Call(first)
		r.GroupID, r.MemberID, r.ShareSessionEpoch = first.GroupID, first.MemberID, 1
		rt := kmsg.NewShareAcknowledgeRequestTopic()
		rt.TopicID = a.TopicID
		rt.Partitions = append(rt.Partitions, kmsg.NewShareAcknowledgeRequestTopicPartition())
		r.Topics = append(r.Topics, rt)
	case *kmsg.DescribeShareGroupOffsetsRequest:
		rg := kmsg.NewDescribeShareGroupOffsetsRequestGroup()
		rg.GroupID = a.shareGroup(true)
		rt := kmsg.NewDescribeShareGroupOffsetsRequestGroupTopic()
		rt.Topic, rt.Partitions = CallerTopic, []int32{0}
		rg.Topics = append(rg.Topics, rt)
		r.Groups = append(r.Groups, rg)
	case *kmsg.AlterShareGroupOffsetsRequest:
		r.GroupID = a.shareGroup(false)
		rt := kmsg.NewAlterShareGroupOffsetsRequestTopic()
		rt.Topic = CallerTopic
		rt.Partitions = append(rt.Partitions, kmsg.NewAlterShareGroupOffsetsRequestTopicPartition())
		r.Topics = append(r.Topics, rt)
	case *kmsg.DeleteShareGroupOffsetsRequest:
		r.GroupID = a.shareGroup(false)
		rt := kmsg.NewDeleteShareGroupOffsetsRequestTopic()
		rt.Topic = CallerTopic
		r.Topics = append(r.Topics, rt)
	case *kmsg.DescribeGroupsRequest:
		g, _, _ := a.Member()
		r.Groups = []string{a.Group(), g}
	case *kmsg.ApiVersionsRequest:
		r.ClientSoftwareName, r.ClientSoftwareVersion = "test", "1"
	case *kmsg.CreateTopicsRequest:
		rt := kmsg.NewCreateTopicsRequestTopic()
		rt.Topic, rt.NumPartitions, rt.ReplicationFactor = a.Fresh("topic"), 2, 1
		r.TimeoutMillis, r.Topics = 10_000, append(r.Topics, rt)
	case *kmsg.DeleteTopicsRequest:
		name := a.Topic()
		rt := kmsg.NewDeleteTopicsRequestTopic()
		rt.Topic = kmsg.StringPtr(name)
		r.TimeoutMillis, r.TopicNames, r.Topics = 10_000, []string{name}, append(r.Topics, rt)
	case *kmsg.DeleteRecordsRequest:
		rt := kmsg.NewDeleteRecordsRequestTopic()
		rt.Topic = CallerTopic
		rp := kmsg.NewDeleteRecordsRequestTopicPartition()
		rp.Offset = 1
		rt.Partitions = append(rt.Partitions, rp)
		r.TimeoutMillis, r.Topics = 10_000, append(r.Topics, rt)
	case *kmsg.OffsetForLeaderEpochRequest:
		r.ReplicaID = -1
		rt := kmsg.NewOffsetForLeaderEpochRequestTopic()
		rt.Topic = CallerTopic
		rp := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		rp.CurrentLeaderEpoch, rp.LeaderEpoch = -1, a.Broker.Meta.Image().Topic(CallerTopic).Partitions.At(0).LeaderEpoch
		rt.Partitions = append(rt.Partitions, rp)
		r.Topics = append(r.Topics, rt)
	case *kmsg.DescribeConfigsRequest:
		rr := kmsg.NewDescribeConfigsRequestResource()
		rr.ResourceType, rr.ResourceName = kmsg.ConfigResourceTypeTopic, CallerTopic
		r.IncludeSynonyms, r.IncludeDocumentation, r.Resources = true, true, append(r.Resources, rr)
	case *kmsg.AlterConfigsRequest:
		rr := kmsg.NewAlterConfigsRequestResource()
		rr.ResourceType, rr.ResourceName = kmsg.ConfigResourceTypeTopic, a.Topic()
		rc := kmsg.NewAlterConfigsRequestResourceConfig()
		rc.Name, rc.Value = "retention.ms", kmsg.StringPtr("1000000")
		rr.Configs = append(rr.Configs, rc)
		r.Resources = append(r.Resources, rr)
	case *kmsg.IncrementalAlterConfigsRequest:
		rr := kmsg.NewIncrementalAlterConfigsRequestResource()
		rr.ResourceType, rr.ResourceName = kmsg.ConfigResourceTypeTopic, a.Topic()
		rc := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
		rc.Name, rc.Value = "retention.ms", kmsg.StringPtr("1000000")
		rr.Configs = append(rr.Configs, rc)
		r.Resources = append(r.Resources, rr)
	case *kmsg.CreatePartitionsRequest:
		rt := kmsg.NewCreatePartitionsRequestTopic()
		rt.Topic, rt.Count = a.Topic(), 3
		r.TimeoutMillis, r.Topics = 10_000, append(r.Topics, rt)
	case *kmsg.DeleteGroupsRequest:
		r.Groups = []string{a.Group()}
	case *kmsg.OffsetDeleteRequest:
		r.Group = a.Group()
		rt := kmsg.NewOffsetDeleteRequestTopic()
		rt.Topic = CallerTopic
		rt.Partitions = append(rt.Partitions, kmsg.NewOffsetDeleteRequestTopicPartition())
		r.Topics = append(r.Topics, rt)
	case *kmsg.ElectLeadersRequest:
		r.TimeoutMillis = 10_000 // of all partitions
	case *kmsg.AlterPartitionAssignmentsRequest:
		rt := kmsg.NewAlterPartitionAssignmentsRequestTopic()
		rt.Topic = CallerTopic
		rp := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
		rp.Replicas = []int32{1}
		rt.Partitions = append(rt.Partitions, rp)
		r.TimeoutMillis, r.Topics = 10_000, append(r.Topics, rt)
	case *kmsg.DescribeClientQuotasRequest:
		r.Components = append(r.Components, QuotaComponent("user=nobody"))
	case *kmsg.AlterClientQuotasRequest:
		r.Entries = append(r.Entries, QuotaEntry([]string{"user", "nobody"}, map[string]float64{"producer_byte_rate": 1e9}))
	case *kmsg.DescribeQuorumRequest:
		rt := kmsg.NewDescribeQuorumRequestTopic()
		rt.Topic = topicname.ClusterMetadata
		rt.Partitions = append(rt.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
		r.Topics = append(r.Topics, rt)
	case *kmsg.UpdateFeaturesRequest:
		u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
		u.Feature, u.MaxVersionLevel, u.UpgradeType = LevelFeature, int16(a.Broker.Meta.Image().Level), 1
		r.TimeoutMillis, r.FeatureUpdates = 10_000, append(r.FeatureUpdates, u)
	case *kmsg.UnregisterBrokerRequest:
		r.BrokerID = a.announced()
	case *kmsg.DescribeClusterRequest:
		r.EndpointType = 1
	case *kmsg.DescribeProducersRequest:
		rt := kmsg.NewDescribeProducersRequestTopic()
		rt.Topic, rt.Partitions = CallerTopic, []int32{0}
		r.Topics = append(r.Topics, rt)
	case *kmsg.DescribeTopicPartitionsRequest:
		rt := kmsg.NewDescribeTopicPartitionsRequestTopic()
		rt.Topic = CallerTopic
		r.ResponsePartitionLimit, r.Topics = 100, append(r.Topics, rt)
	case *kmsg.AlterReplicaLogDirsRequest:
		r.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{Dir: a.Broker.LogDir(), Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: CallerTopic, Partitions: []int32{0}}}}}
	case *kmsg.ListGroupsRequest, *kmsg.InitProducerIDRequest, *kmsg.DescribeLogDirsRequest, *kmsg.ListPartitionReassignmentsRequest,
		*kmsg.ListConfigResourcesRequest, *kmsg.DescribeUserSCRAMCredentialsRequest, *kmsg.GetTelemetrySubscriptionsRequest,
		*kmsg.CreateDelegationTokenRequest, *kmsg.RenewDelegationTokenRequest, *kmsg.ExpireDelegationTokenRequest, *kmsg.DescribeDelegationTokenRequest: // as they are
	case *kmsg.PushTelemetryRequest:
		wanted, _ := a.Broker.Telemetry.Subscriptions(telemetry.Client{})
		r.ClientInstanceID, r.SubscriptionID = wanted.Instance, wanted.SubscriptionID
	case *kmsg.SASLHandshakeRequest:
		r.Mechanism = "PLAIN"
	case *kmsg.SASLAuthenticateRequest:
		r.SASLAuthBytes = []byte("message")
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		u := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
		u.Name, u.Mechanism, u.Iterations, u.Salt, u.SaltedPassword = a.Fresh("user"), 1, 4096, []byte("salt"), make([]byte, 32)
		r.Upsertions = append(r.Upsertions, u)
	case *kmsg.DescribeACLsRequest:
		r.ResourceType, r.ResourcePatternType, r.Operation, r.PermissionType = 1, 1, 1, 1 // any
	case *kmsg.AddPartitionsToTxnRequest:
		id, p := a.transactional()
		r.TransactionalID, r.ProducerID, r.ProducerEpoch = id, p.ProducerID, p.ProducerEpoch
		r.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: CallerTopic, Partitions: []int32{0}}}
		r.Transactions = []kmsg.AddPartitionsToTxnRequestTransaction{{
			TransactionalID: id, ProducerID: p.ProducerID, ProducerEpoch: p.ProducerEpoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: CallerTopic, Partitions: []int32{0}}},
		}}
	case *kmsg.AddOffsetsToTxnRequest:
		id, p := a.transactional()
		r.TransactionalID, r.ProducerID, r.ProducerEpoch, r.Group = id, p.ProducerID, p.ProducerEpoch, a.Fresh("group")
	case *kmsg.EndTxnRequest:
		id, p := a.begun()
		r.TransactionalID, r.ProducerID, r.ProducerEpoch, r.Commit = id, p.ProducerID, p.ProducerEpoch, true
	case *kmsg.TxnOffsetCommitRequest:
		add := a.Valid(25, 3).(*kmsg.AddOffsetsToTxnRequest)
		if version < newerTxnCommit {
			a.Call(add)
		}
		r.TransactionalID, r.ProducerID, r.ProducerEpoch, r.Group = add.TransactionalID, add.ProducerID, add.ProducerEpoch, add.Group
		rt := kmsg.NewTxnOffsetCommitRequestTopic()
		rt.Topic, rt.TopicID = CallerTopic, a.TopicID
		rt.Partitions = append(rt.Partitions, kmsg.NewTxnOffsetCommitRequestTopicPartition())
		r.Topics = append(r.Topics, rt)
	case *kmsg.WriteTxnMarkersRequest:
		m := kmsg.NewWriteTxnMarkersRequestMarker()
		m.ProducerID = 1 << 40
		m.Topics = []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: CallerTopic, Partitions: []int32{0}}}
		r.Markers = append(r.Markers, m)
	case *kmsg.DescribeTransactionsRequest:
		id, _ := a.transactional()
		r.TransactionalIDs = []string{id}
	case *kmsg.ListTransactionsRequest:
		a.transactional()
	case *kmsg.CreateACLsRequest:
		q := kmsg.NewCreateACLsRequestCreation()
		q.ResourceType, q.ResourceName, q.Principal, q.Host = kmsg.ACLResourceTypeTopic, CallerTopic, "User:ann", "*"
		q.Operation, q.PermissionType = kmsg.ACLOperationRead, kmsg.ACLPermissionTypeAllow
		r.Creations = append(r.Creations, q, q)
	case *kmsg.DeleteACLsRequest:
		q := kmsg.NewDeleteACLsRequestFilter()
		q.ResourceType, q.ResourcePatternType, q.Operation, q.PermissionType = 1, 1, 1, 1 // any
		r.Filters = append(r.Filters, q, q)
	default:
		a.T.Fatalf("no valid request for api key %d", key)
	}
	return req
}
