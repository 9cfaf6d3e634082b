package broker

import (
	"millrace/broker/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// rights has the rights that an API needs.
type rights struct {
	// whole checks the rights for the whole request. The dispatcher calls it before the handler.
	whole demand
	// each has the rights that the handler checks for every resource in the request or in the answer.
	each []right
}

// demand returns an error code if the client lacks a right, else 0.
type demand func(b *Broker, rc *requestContext, req kmsg.Request) int16

type right struct {
	op   kmsg.ACLOperation
	kind kmsg.ACLResourceType
}

// Short names: b.may(rc, toRead, aTopic, name).
const (
	toRead              = kmsg.ACLOperationRead
	toWrite             = kmsg.ACLOperationWrite
	toCreate            = kmsg.ACLOperationCreate
	toDelete            = kmsg.ACLOperationDelete
	toAlter             = kmsg.ACLOperationAlter
	toDescribe          = kmsg.ACLOperationDescribe
	toDescribeConfigs   = kmsg.ACLOperationDescribeConfigs
	toAlterConfigs      = kmsg.ACLOperationAlterConfigs
	toActForTheCluster  = kmsg.ACLOperationClusterAction // rights of other brokers
	toWriteIdempotently = kmsg.ACLOperationIdempotentWrite

	aTopic       = kmsg.ACLResourceTypeTopic
	aGroup       = kmsg.ACLResourceTypeGroup
	aTransaction = kmsg.ACLResourceTypeTransactionalId
	theCluster   = kmsg.ACLResourceTypeCluster
)

// rightsOf has the rights of every API in the dispatch table; init panics if one is missing. They are checked in Kafka's
// order (KafkaApis.scala, ControllerApis.scala), because the error depends on the first missing right.
var rightsOf = map[kmsg.Key]rights{
	kmsg.ApiVersions:      {},
	kmsg.SASLHandshake:    {},
	kmsg.SASLAuthenticate: {},
	kmsg.DescribeCluster:  {}, // only the authorized operations in the answer need DESCRIBE

	kmsg.GetTelemetrySubscriptions: {},
	kmsg.PushTelemetry:             {},

	// All clients get the same error.
	kmsg.CreateDelegationToken:   {},
	kmsg.RenewDelegationToken:    {},
	kmsg.ExpireDelegationToken:   {},
	kmsg.DescribeDelegationToken: {},

	kmsg.Produce:                 {each: []right{{toWrite, aTransaction}, {toWrite, aTopic}}},
	kmsg.Fetch:                   {each: []right{{toRead, aTopic}}},
	kmsg.Metadata:                {each: []right{{toDescribe, aTopic}, {toCreate, aTopic}, {toCreate, theCluster}}},
	kmsg.DescribeTopicPartitions: {each: []right{{toDescribe, aTopic}}},
	kmsg.ListOffsets:             {each: []right{{toDescribe, aTopic}}},
	kmsg.OffsetForLeaderEpoch:    {each: []right{{toDescribe, aTopic}}},
	kmsg.DescribeProducers:       {each: []right{{toRead, aTopic}}},
	kmsg.CreateTopics:            {each: []right{{toCreate, theCluster}, {toCreate, aTopic}, {toDescribeConfigs, aTopic}}},
	kmsg.DeleteTopics:            {each: []right{{toDelete, theCluster}, {toDescribe, aTopic}, {toDelete, aTopic}}},
	kmsg.DeleteRecords:           {each: []right{{toDelete, aTopic}}},
	kmsg.CreatePartitions:        {each: []right{{toAlter, aTopic}}},

	kmsg.DescribeConfigs:         {each: []right{{toDescribeConfigs, aTopic}, {toDescribeConfigs, aGroup}, {toDescribeConfigs, theCluster}}},
	kmsg.AlterConfigs:            {each: []right{{toAlterConfigs, aTopic}, {toAlterConfigs, aGroup}, {toAlterConfigs, theCluster}}},
	kmsg.IncrementalAlterConfigs: {each: []right{{toAlterConfigs, aTopic}, {toAlterConfigs, aGroup}, {toAlterConfigs, theCluster}}},
	kmsg.ListConfigResources:     {whole: ofCluster(toDescribeConfigs)},

	kmsg.FindCoordinator: {each: []right{{toDescribe, aGroup}, {toDescribe, aTransaction}}},
	kmsg.JoinGroup:       {whole: of(toRead, aGroup, func(q *kmsg.JoinGroupRequest) string { return q.Group })},
	kmsg.SyncGroup:       {whole: of(toRead, aGroup, func(q *kmsg.SyncGroupRequest) string { return q.Group })},
	kmsg.Heartbeat:       {whole: of(toRead, aGroup, func(q *kmsg.HeartbeatRequest) string { return q.Group })},
	kmsg.LeaveGroup:      {whole: of(toRead, aGroup, func(q *kmsg.LeaveGroupRequest) string { return q.Group })},
	kmsg.ListGroups:      {each: []right{{toDescribe, theCluster}, {toDescribe, aGroup}}},
	kmsg.DescribeGroups:  {each: []right{{toDescribe, aGroup}}},
	kmsg.DeleteGroups:    {each: []right{{toDelete, aGroup}}},
	kmsg.OffsetCommit: {
		whole: of(toRead, aGroup, func(q *kmsg.OffsetCommitRequest) string { return q.Group }),
		each:  []right{{toRead, aTopic}},
	},
	kmsg.OffsetFetch: {each: []right{{toDescribe, aGroup}, {toDescribe, aTopic}}},
	kmsg.OffsetDelete: {
		whole: of(toDelete, aGroup, func(q *kmsg.OffsetDeleteRequest) string { return q.Group }),
		each:  []right{{toRead, aTopic}},
	},
	kmsg.ConsumerGroupHeartbeat: {
		whole: of(toRead, aGroup, func(q *kmsg.ConsumerGroupHeartbeatRequest) string { return q.Group }),
		each:  []right{{toDescribe, aTopic}},
	},
	kmsg.ShareGroupHeartbeat: {
		whole: of(toRead, aGroup, func(q *kmsg.ShareGroupHeartbeatRequest) string { return q.GroupID }),
		each:  []right{{toDescribe, aTopic}},
	},
	kmsg.ShareGroupDescribe: {each: []right{{toDescribe, aGroup}, {toDescribe, aTopic}}},
	kmsg.ShareFetch: {
		whole: of(toRead, aGroup, func(q *kmsg.ShareFetchRequest) string { return orEmpty(q.GroupID) }),
		each:  []right{{toRead, aTopic}},
	},
	kmsg.ShareAcknowledge: {
		whole: of(toRead, aGroup, func(q *kmsg.ShareAcknowledgeRequest) string { return orEmpty(q.GroupID) }),
		each:  []right{{toRead, aTopic}},
	},
	kmsg.DescribeShareGroupOffsets: {each: []right{{toDescribe, aGroup}, {toDescribe, aTopic}}},
	kmsg.AlterShareGroupOffsets: {
		whole: of(toRead, aGroup, func(q *kmsg.AlterShareGroupOffsetsRequest) string { return q.GroupID }),
		each:  []right{{toRead, aTopic}},
	},
	kmsg.DeleteShareGroupOffsets: {
		whole: of(toDelete, aGroup, func(q *kmsg.DeleteShareGroupOffsetsRequest) string { return q.GroupID }),
		each:  []right{{toRead, aTopic}},
	},
	kmsg.StreamsGroupHeartbeat: {
		whole: of(toRead, aGroup, func(q *kmsg.StreamsGroupHeartbeatRequest) string { return q.Group }),
		each:  []right{{toDescribe, aTopic}, {toCreate, theCluster}, {toCreate, aTopic}},
	},
	kmsg.StreamsGroupDescribe:  {each: []right{{toDescribe, aGroup}, {toDescribe, aTopic}}},
	kmsg.ConsumerGroupDescribe: {each: []right{{toDescribe, aGroup}, {toDescribe, aTopic}}},

	kmsg.InitProducerID: {whole: mayInitProducer},
	kmsg.AddPartitionsToTxn: {
		whole: mayAddPartitions,
		each:  []right{{toWrite, aTopic}},
	},
	kmsg.AddOffsetsToTxn: {whole: inOrder(
		of(toWrite, aTransaction, func(q *kmsg.AddOffsetsToTxnRequest) string { return q.TransactionalID }),
		of(toRead, aGroup, func(q *kmsg.AddOffsetsToTxnRequest) string { return q.Group }),
	)},
	kmsg.EndTxn: {whole: of(toWrite, aTransaction, func(q *kmsg.EndTxnRequest) string { return q.TransactionalID })},
	kmsg.TxnOffsetCommit: {
		whole: inOrder(
			of(toWrite, aTransaction, func(q *kmsg.TxnOffsetCommitRequest) string { return q.TransactionalID }),
			of(toRead, aGroup, func(q *kmsg.TxnOffsetCommitRequest) string { return q.Group }),
		),
		each: []right{{toRead, aTopic}},
	},
	kmsg.WriteTxnMarkers:      {whole: mayWriteMarkers},
	kmsg.DescribeTransactions: {each: []right{{toDescribe, aTransaction}, {toDescribe, aTopic}}},
	kmsg.ListTransactions:     {each: []right{{toDescribe, aTransaction}}},

	kmsg.DescribeACLs:                 {whole: ofCluster(toDescribe)},
	kmsg.CreateACLs:                   {whole: ofCluster(toAlter)},
	kmsg.DeleteACLs:                   {whole: ofCluster(toAlter)},
	kmsg.DescribeUserSCRAMCredentials: {whole: ofCluster(toDescribe)},
	kmsg.AlterUserSCRAMCredentials:    {whole: ofCluster(toAlter)},
	kmsg.DescribeClientQuotas:         {whole: ofCluster(toDescribeConfigs)},
	kmsg.AlterClientQuotas:            {whole: ofCluster(toAlterConfigs)},
	kmsg.DescribeLogDirs:              {whole: ofCluster(toDescribe)},
	kmsg.AlterReplicaLogDirs:          {whole: ofCluster(toAlter)},
	kmsg.DescribeQuorum:               {whole: ofCluster(toDescribe)},
	kmsg.ElectLeaders:                 {whole: ofCluster(toAlter)},
	kmsg.AlterPartitionAssignments:    {whole: ofCluster(toAlter)},
	kmsg.ListPartitionReassignments:   {whole: ofCluster(toDescribe)},
	kmsg.UpdateFeatures:               {whole: ofCluster(toAlter)},
	kmsg.UnregisterBroker:             {whole: ofCluster(toAlter)},
}

// of checks a right on the one resource in a request.
func of[Q kmsg.Request](op kmsg.ACLOperation, kind kmsg.ACLResourceType, name func(Q) string) demand {
	return func(b *Broker, rc *requestContext, req kmsg.Request) int16 {
		if b.may(rc, op, kind, name(req.(Q))) {
			return errcode.None
		}
		return denied(kind)
	}
}

func ofCluster(op kmsg.ACLOperation) demand {
	return of(op, theCluster, func(kmsg.Request) string { return clusterName })
}

// inOrder checks several rights. The first missing one determines the error.
func inOrder(all ...demand) demand {
	return func(b *Broker, rc *requestContext, req kmsg.Request) int16 {
		for _, d := range all {
			if code := d(b, rc, req); code != errcode.None {
				return code
			}
		}
		return errcode.None
	}
}

// mayInitProducer checks the right on the transactional id. A producer without one needs IDEMPOTENT_WRITE, or WRITE on
// any topic.
func mayInitProducer(b *Broker, rc *requestContext, req kmsg.Request) int16 {
	id := req.(*kmsg.InitProducerIDRequest).TransactionalID
	switch {
	case id != nil && !b.may(rc, toWrite, aTransaction, *id):
		return errcode.TransactionalIDAuthorizationFailed
	case id != nil, b.holds(rc, toWriteIdempotently, theCluster, clusterName), b.holdsSome(rc, toWrite, aTopic):
		return errcode.None
	default:
		b.noteDenied(rc.Principal, rc.ClientHost, rc.Listener, toWriteIdempotently, theCluster, clusterName)
		return errcode.ClusterAuthorizationFailed
	}
}

// mayAddPartitions checks the right on the transactional id, or the right of brokers for the versions that they use.
func mayAddPartitions(b *Broker, rc *requestContext, req kmsg.Request) int16 {
	if rc.Version >= batchedAddPartitions {
		return ofCluster(toActForTheCluster)(b, rc, req)
	}
	return of(toWrite, aTransaction, func(q *kmsg.AddPartitionsToTxnRequest) string { return q.TransactionalID })(b, rc, req)
}

// mayWriteMarkers accepts ALTER on the cluster, so that operators can end hanging transactions, or CLUSTER_ACTION.
func mayWriteMarkers(b *Broker, rc *requestContext, req kmsg.Request) int16 {
	if b.holds(rc, toAlter, theCluster, clusterName) {
		return errcode.None
	}
	return ofCluster(toActForTheCluster)(b, rc, req)
}

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
