package broker

import (
	"millrace/broker/api/coordinatorapi"
	"millrace/broker/protocol/errcode"
	"millrace/broker/request"
	"millrace/broker/security/acl"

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
type demand func(acls *request.Authorizer, rc *request.Context, req kmsg.Request) int16

type right struct {
	op   kmsg.ACLOperation
	kind kmsg.ACLResourceType
}

// rightsOf has the rights of every API in the dispatch table; init panics if one is missing. They are checked in Kafka's
// order (KafkaApis.scala, ControllerApis.scala), because the error depends on the first missing right.
var rightsOf = map[kmsg.Key]rights{
	kmsg.ApiVersions:      {},
	kmsg.SASLHandshake:    {},
	kmsg.SASLAuthenticate: {},
	kmsg.DescribeCluster:  {}, // only the authorized operations in the answer need DESCRIBE

	kmsg.GetTelemetrySubscriptions: {},
	kmsg.PushTelemetry:             {},

	// A client needs no ACL for its own tokens.
	kmsg.CreateDelegationToken:   {each: []right{{acl.CreateTokens, acl.User}}},
	kmsg.RenewDelegationToken:    {},
	kmsg.ExpireDelegationToken:   {},
	kmsg.DescribeDelegationToken: {each: []right{{acl.Describe, acl.DelegationToken}, {acl.DescribeTokens, acl.User}}},

	kmsg.Produce:                 {each: []right{{acl.Write, acl.TransactionalID}, {acl.Write, acl.Topic}}},
	kmsg.Fetch:                   {each: []right{{acl.Read, acl.Topic}}},
	kmsg.Metadata:                {each: []right{{acl.Describe, acl.Topic}, {acl.Create, acl.Topic}, {acl.Create, acl.Cluster}}},
	kmsg.DescribeTopicPartitions: {each: []right{{acl.Describe, acl.Topic}}},
	kmsg.ListOffsets:             {each: []right{{acl.Describe, acl.Topic}}},
	kmsg.OffsetForLeaderEpoch:    {each: []right{{acl.Describe, acl.Topic}}},
	kmsg.DescribeProducers:       {each: []right{{acl.Read, acl.Topic}}},
	kmsg.CreateTopics:            {each: []right{{acl.Create, acl.Cluster}, {acl.Create, acl.Topic}, {acl.DescribeConfigs, acl.Topic}}},
	kmsg.DeleteTopics:            {each: []right{{acl.Delete, acl.Cluster}, {acl.Describe, acl.Topic}, {acl.Delete, acl.Topic}}},
	kmsg.DeleteRecords:           {each: []right{{acl.Delete, acl.Topic}}},
	kmsg.CreatePartitions:        {each: []right{{acl.Alter, acl.Topic}}},

	kmsg.DescribeConfigs:         {each: []right{{acl.DescribeConfigs, acl.Topic}, {acl.DescribeConfigs, acl.Group}, {acl.DescribeConfigs, acl.Cluster}}},
	kmsg.AlterConfigs:            {each: []right{{acl.AlterConfigs, acl.Topic}, {acl.AlterConfigs, acl.Group}, {acl.AlterConfigs, acl.Cluster}}},
	kmsg.IncrementalAlterConfigs: {each: []right{{acl.AlterConfigs, acl.Topic}, {acl.AlterConfigs, acl.Group}, {acl.AlterConfigs, acl.Cluster}}},
	kmsg.ListConfigResources:     {whole: ofCluster(acl.DescribeConfigs)},

	kmsg.FindCoordinator: {each: []right{{acl.Describe, acl.Group}, {acl.Describe, acl.TransactionalID}}},
	kmsg.JoinGroup:       {whole: of(acl.Read, acl.Group, func(q *kmsg.JoinGroupRequest) string { return q.Group })},
	kmsg.SyncGroup:       {whole: of(acl.Read, acl.Group, func(q *kmsg.SyncGroupRequest) string { return q.Group })},
	kmsg.Heartbeat:       {whole: of(acl.Read, acl.Group, func(q *kmsg.HeartbeatRequest) string { return q.Group })},
	kmsg.LeaveGroup:      {whole: of(acl.Read, acl.Group, func(q *kmsg.LeaveGroupRequest) string { return q.Group })},
	kmsg.ListGroups:      {each: []right{{acl.Describe, acl.Cluster}, {acl.Describe, acl.Group}}},
	kmsg.DescribeGroups:  {each: []right{{acl.Describe, acl.Group}}},
	kmsg.DeleteGroups:    {each: []right{{acl.Delete, acl.Group}}},
	kmsg.OffsetCommit: {
		whole: of(acl.Read, acl.Group, func(q *kmsg.OffsetCommitRequest) string { return q.Group }),
		each:  []right{{acl.Read, acl.Topic}},
	},
	kmsg.OffsetFetch: {each: []right{{acl.Describe, acl.Group}, {acl.Describe, acl.Topic}}},
	kmsg.OffsetDelete: {
		whole: of(acl.Delete, acl.Group, func(q *kmsg.OffsetDeleteRequest) string { return q.Group }),
		each:  []right{{acl.Read, acl.Topic}},
	},
	kmsg.ConsumerGroupHeartbeat: {
		whole: of(acl.Read, acl.Group, func(q *kmsg.ConsumerGroupHeartbeatRequest) string { return q.Group }),
		each:  []right{{acl.Describe, acl.Topic}},
	},
	kmsg.ShareGroupHeartbeat: {
		whole: of(acl.Read, acl.Group, func(q *kmsg.ShareGroupHeartbeatRequest) string { return q.GroupID }),
		each:  []right{{acl.Describe, acl.Topic}},
	},
	kmsg.ShareGroupDescribe: {each: []right{{acl.Describe, acl.Group}, {acl.Describe, acl.Topic}}},
	kmsg.ShareFetch: {
		whole: of(acl.Read, acl.Group, func(q *kmsg.ShareFetchRequest) string { return orEmpty(q.GroupID) }),
		each:  []right{{acl.Read, acl.Topic}},
	},
	kmsg.ShareAcknowledge: {
		whole: of(acl.Read, acl.Group, func(q *kmsg.ShareAcknowledgeRequest) string { return orEmpty(q.GroupID) }),
		each:  []right{{acl.Read, acl.Topic}},
	},
	kmsg.DescribeShareGroupOffsets: {each: []right{{acl.Describe, acl.Group}, {acl.Describe, acl.Topic}}},
	kmsg.AlterShareGroupOffsets: {
		whole: of(acl.Read, acl.Group, func(q *kmsg.AlterShareGroupOffsetsRequest) string { return q.GroupID }),
		each:  []right{{acl.Read, acl.Topic}},
	},
	kmsg.DeleteShareGroupOffsets: {
		whole: of(acl.Delete, acl.Group, func(q *kmsg.DeleteShareGroupOffsetsRequest) string { return q.GroupID }),
		each:  []right{{acl.Read, acl.Topic}},
	},
	kmsg.StreamsGroupHeartbeat: {
		whole: of(acl.Read, acl.Group, func(q *kmsg.StreamsGroupHeartbeatRequest) string { return q.Group }),
		each:  []right{{acl.Describe, acl.Topic}, {acl.Create, acl.Cluster}, {acl.Create, acl.Topic}},
	},
	kmsg.StreamsGroupTopologyDescriptionUpdate: {
		whole: of(acl.Read, acl.Group, func(q *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) string { return q.Group }),
	},
	kmsg.StreamsGroupDescribe:  {each: []right{{acl.Describe, acl.Group}, {acl.Describe, acl.Topic}}},
	kmsg.ConsumerGroupDescribe: {each: []right{{acl.Describe, acl.Group}, {acl.Describe, acl.Topic}}},

	kmsg.InitProducerID: {whole: mayInitProducer},
	kmsg.AddPartitionsToTxn: {
		whole: mayAddPartitions,
		each:  []right{{acl.Write, acl.Topic}},
	},
	kmsg.AddOffsetsToTxn: {whole: inOrder(
		of(acl.Write, acl.TransactionalID, func(q *kmsg.AddOffsetsToTxnRequest) string { return q.TransactionalID }),
		of(acl.Read, acl.Group, func(q *kmsg.AddOffsetsToTxnRequest) string { return q.Group }),
	)},
	kmsg.EndTxn: {whole: of(acl.Write, acl.TransactionalID, func(q *kmsg.EndTxnRequest) string { return q.TransactionalID })},
	kmsg.TxnOffsetCommit: {
		whole: inOrder(
			of(acl.Write, acl.TransactionalID, func(q *kmsg.TxnOffsetCommitRequest) string { return q.TransactionalID }),
			of(acl.Read, acl.Group, func(q *kmsg.TxnOffsetCommitRequest) string { return q.Group }),
		),
		each: []right{{acl.Read, acl.Topic}},
	},
	kmsg.WriteTxnMarkers:      {whole: mayWriteMarkers},
	kmsg.DescribeTransactions: {each: []right{{acl.Describe, acl.TransactionalID}, {acl.Describe, acl.Topic}}},
	kmsg.ListTransactions:     {each: []right{{acl.Describe, acl.TransactionalID}}},

	kmsg.DescribeACLs:                 {whole: ofCluster(acl.Describe)},
	kmsg.CreateACLs:                   {whole: ofCluster(acl.Alter)},
	kmsg.DeleteACLs:                   {whole: ofCluster(acl.Alter)},
	kmsg.DescribeUserSCRAMCredentials: {whole: ofCluster(acl.Describe)},
	kmsg.AlterUserSCRAMCredentials:    {whole: ofCluster(acl.Alter)},
	kmsg.DescribeClientQuotas:         {whole: ofCluster(acl.DescribeConfigs)},
	kmsg.AlterClientQuotas:            {whole: ofCluster(acl.AlterConfigs)},
	kmsg.DescribeLogDirs:              {whole: ofCluster(acl.Describe)},
	kmsg.AlterReplicaLogDirs:          {whole: ofCluster(acl.Alter)},
	kmsg.DescribeQuorum:               {whole: ofCluster(acl.Describe)},
	kmsg.ElectLeaders:                 {whole: ofCluster(acl.Alter)},
	kmsg.AlterPartitionAssignments:    {whole: ofCluster(acl.Alter)},
	kmsg.ListPartitionReassignments:   {whole: ofCluster(acl.Describe)},
	kmsg.UpdateFeatures:               {whole: ofCluster(acl.Alter)},
	kmsg.UnregisterBroker:             {whole: ofCluster(acl.Alter)},
}

// of checks a right on the one resource in a request.
func of[Q kmsg.Request](op kmsg.ACLOperation, kind kmsg.ACLResourceType, name func(Q) string) demand {
	return func(acls *request.Authorizer, rc *request.Context, req kmsg.Request) int16 {
		if acls.Authorize(rc, op, kind, name(req.(Q))) {
			return errcode.None
		}
		return request.Denied(kind).Code
	}
}

func ofCluster(op kmsg.ACLOperation) demand {
	return of(op, acl.Cluster, func(kmsg.Request) string { return acl.ClusterName })
}

// inOrder checks several rights. The first missing one determines the error.
func inOrder(all ...demand) demand {
	return func(acls *request.Authorizer, rc *request.Context, req kmsg.Request) int16 {
		for _, d := range all {
			if code := d(acls, rc, req); code != errcode.None {
				return code
			}
		}
		return errcode.None
	}
}

// mayInitProducer checks the right on the transactional id. A producer without one needs IDEMPOTENT_WRITE, or WRITE on
// any topic.
func mayInitProducer(acls *request.Authorizer, rc *request.Context, req kmsg.Request) int16 {
	id := req.(*kmsg.InitProducerIDRequest).TransactionalID
	switch {
	case id != nil && !acls.Authorize(rc, acl.Write, acl.TransactionalID, *id):
		return errcode.TransactionalIDAuthorizationFailed
	case id != nil, acls.Allowed(rc, acl.IdempotentWrite, acl.Cluster, acl.ClusterName), acls.AllowedSome(rc, acl.Write, acl.Topic):
		return errcode.None
	default:
		acls.NoteDenied(rc, acl.IdempotentWrite, acl.Cluster, acl.ClusterName)
		return errcode.ClusterAuthorizationFailed
	}
}

// mayAddPartitions checks the right on the transactional id, or the right of brokers for the versions that they use.
func mayAddPartitions(acls *request.Authorizer, rc *request.Context, req kmsg.Request) int16 {
	if rc.Version >= coordinatorapi.BatchedAddPartitions {
		return ofCluster(acl.ClusterAction)(acls, rc, req)
	}
	return of(acl.Write, acl.TransactionalID, func(q *kmsg.AddPartitionsToTxnRequest) string { return q.TransactionalID })(acls, rc, req)
}

// mayWriteMarkers accepts ALTER on the cluster, so that operators can end hanging transactions, or CLUSTER_ACTION.
func mayWriteMarkers(acls *request.Authorizer, rc *request.Context, req kmsg.Request) int16 {
	if acls.Allowed(rc, acl.Alter, acl.Cluster, acl.ClusterName) {
		return errcode.None
	}
	return ofCluster(acl.ClusterAction)(acls, rc, req)
}

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
