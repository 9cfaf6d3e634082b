package broker

import (
	"context"

	"millrace/broker/errcode"
	"millrace/broker/wire"
	"millrace/netpoll"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// api is one row of the dispatch table.
//
// Invariant: exactly one of raw, inline and blocking is set.
type api struct {
	key      int16
	min, max int16
	flexible int16         // first version with tagged fields and compact encodings
	shapes   []*wire.Shape // of versions min to max; nil for raw handlers
	lane     lane          // requests of the same lane may be in progress together
	rights   rights        // from rightsOf
	level    uint16        // lowest metadata level that has the API; 0 means any

	// raw handlers decode the body themselves. They own the frame, and must copy what they keep after its release. The
	// requests of all other handlers own their memory.
	raw func(b *Broker, s *session, f netpoll.Frame, body []byte, version int16, corr int32)
	// inline handlers run on the connection's loop and must not block. They may answer after they return. Without a lane,
	// the request must have taken effect by then.
	inline func(b *Broker, rc *requestContext, c *call, req kmsg.Request)
	// blocking handlers run on a goroutine.
	blocking func(b *Broker, ctx context.Context, rc *requestContext, req kmsg.Request) kmsg.Response
}

// lane is a set of APIs. Consecutive requests of one lane may be in progress together on a connection: they take effect
// in order, although their answers wait. Every other request begins when all earlier ones have ended.
type lane uint8

const (
	alone lane = iota
	// producing is Produce: its batches have their offsets before the next request begins.
	producing
	// joining has the requests that wait for other members of a group. The group's state machine handles them in order, and a
	// later one may end the wait: a client that is closed during a rebalance sends LeaveGroup. Heartbeat must stay out: its
	// answer would follow that of JoinGroup, but report the rebalance that has just ended.
	joining
)

// fetchKey is the key of Fetch, which ends its wait when another request arrives on its connection.
const fetchKey = int16(kmsg.Fetch)

// onWorker makes a table entry from a blocking handler.
func onWorker[Q kmsg.Request, R kmsg.Response](h func(*Broker, context.Context, *requestContext, Q) R) func(*Broker, context.Context, *requestContext, kmsg.Request) kmsg.Response {
	return func(b *Broker, ctx context.Context, rc *requestContext, req kmsg.Request) kmsg.Response {
		return h(b, ctx, rc, req.(Q))
	}
}

// onLoop makes a table entry from an inline handler.
func onLoop[Q kmsg.Request](h func(*Broker, *requestContext, *call, Q)) func(*Broker, *requestContext, *call, kmsg.Request) {
	return func(b *Broker, rc *requestContext, c *call, req kmsg.Request) { h(b, rc, c, req.(Q)) }
}

// apis is the dispatch table. A request without a row closes its connection. Read-only after init.
var apis []api

// table returns the rows of apis. It is a function because the handler of ApiVersions reads apis, which would be an
// initialization cycle.
func table() []api {
	return []api{
		{key: int16(kmsg.Produce), min: 3, max: 13, lane: producing, raw: (*Broker).produce},
		{key: int16(kmsg.Fetch), min: 4, max: 18, raw: (*Broker).fetch},
		{key: int16(kmsg.ListOffsets), min: 1, max: 11, blocking: onWorker((*Broker).listOffsets)},
		{key: int16(kmsg.Metadata), min: 0, max: 13, blocking: onWorker((*Broker).metadata)},
		{key: int16(kmsg.OffsetCommit), min: 2, max: 10, inline: onLoop((*Broker).offsetCommit)},
		{key: int16(kmsg.OffsetFetch), min: 1, max: 10, inline: onLoop((*Broker).offsetFetch)},
		{key: int16(kmsg.FindCoordinator), min: 0, max: 6, blocking: onWorker((*Broker).findCoordinator)},
		{key: int16(kmsg.JoinGroup), min: 0, max: 9, lane: joining, inline: onLoop((*Broker).joinGroup)},
		{key: int16(kmsg.Heartbeat), min: 0, max: 4, inline: onLoop((*Broker).heartbeat)},
		{key: int16(kmsg.LeaveGroup), min: 0, max: 5, lane: joining, inline: onLoop((*Broker).leaveGroup)},
		{key: int16(kmsg.SyncGroup), min: 0, max: 5, lane: joining, inline: onLoop((*Broker).syncGroup)},
		{key: int16(kmsg.DescribeGroups), min: 0, max: 6, inline: onLoop((*Broker).describeGroups)},
		{key: int16(kmsg.ListGroups), min: 0, max: 5, inline: onLoop((*Broker).listGroups)},
		{key: int16(kmsg.SASLHandshake), min: 0, max: 1, inline: onLoop((*Broker).saslHandshake)},
		{key: int16(kmsg.ApiVersions), min: 0, max: 4, inline: onLoop((*Broker).apiVersions)},
		{key: int16(kmsg.CreateTopics), min: 2, max: 7, blocking: onWorker((*Broker).createTopics)},
		{key: int16(kmsg.DeleteTopics), min: 1, max: 6, blocking: onWorker((*Broker).deleteTopics)},
		{key: int16(kmsg.DeleteRecords), min: 0, max: 2, blocking: onWorker((*Broker).deleteRecords)},
		{key: int16(kmsg.InitProducerID), min: 0, max: 5, blocking: onWorker((*Broker).initProducerID)},
		{key: int16(kmsg.AddPartitionsToTxn), min: 0, max: 5, level: raft.TransactionsLevel, inline: onLoop((*Broker).addPartitionsToTxn)},
		{key: int16(kmsg.AddOffsetsToTxn), min: 0, max: 4, level: raft.TransactionsLevel, blocking: onWorker((*Broker).addOffsetsToTxn)},
		{key: int16(kmsg.EndTxn), min: 0, max: 5, level: raft.TransactionsLevel, inline: onLoop((*Broker).endTxn)},
		{key: int16(kmsg.WriteTxnMarkers), min: 1, max: 2, level: raft.TransactionsLevel, inline: onLoop((*Broker).writeTxnMarkers)},
		{key: int16(kmsg.TxnOffsetCommit), min: 0, max: 5, level: raft.TransactionsLevel, inline: onLoop((*Broker).txnOffsetCommit)},
		{key: int16(kmsg.DescribeTransactions), min: 0, max: 0, level: raft.TransactionsLevel, inline: onLoop((*Broker).describeTransactions)},
		{key: int16(kmsg.ListTransactions), min: 0, max: 2, level: raft.TransactionsLevel, blocking: onWorker((*Broker).listTransactions)},
		{key: int16(kmsg.OffsetForLeaderEpoch), min: 2, max: 4, blocking: onWorker((*Broker).offsetForLeaderEpoch)},
		{key: int16(kmsg.DescribeACLs), min: 1, max: 3, blocking: onWorker((*Broker).describeACLs)},
		{key: int16(kmsg.CreateACLs), min: 1, max: 3, blocking: onWorker((*Broker).createACLs)},
		{key: int16(kmsg.DeleteACLs), min: 1, max: 3, blocking: onWorker((*Broker).deleteACLs)},
		{key: int16(kmsg.DescribeConfigs), min: 1, max: 4, blocking: onWorker((*Broker).describeConfigs)},
		{key: int16(kmsg.AlterConfigs), min: 0, max: 2, blocking: onWorker((*Broker).alterConfigs)},
		{key: int16(kmsg.AlterReplicaLogDirs), min: 1, max: 2, blocking: onWorker((*Broker).alterReplicaLogDirs)},
		{key: int16(kmsg.DescribeLogDirs), min: 1, max: 5, blocking: onWorker((*Broker).describeLogDirs)},
		{key: int16(kmsg.SASLAuthenticate), min: 0, max: 2, inline: onLoop((*Broker).saslAuthenticate)},
		{key: int16(kmsg.CreatePartitions), min: 0, max: 3, blocking: onWorker((*Broker).createPartitions)},
		{key: int16(kmsg.CreateDelegationToken), min: 1, max: 3, inline: onLoop((*Broker).createDelegationToken)},
		{key: int16(kmsg.RenewDelegationToken), min: 1, max: 2, inline: onLoop((*Broker).renewDelegationToken)},
		{key: int16(kmsg.ExpireDelegationToken), min: 1, max: 2, inline: onLoop((*Broker).expireDelegationToken)},
		{key: int16(kmsg.DescribeDelegationToken), min: 1, max: 3, inline: onLoop((*Broker).describeDelegationToken)},
		{key: int16(kmsg.DeleteGroups), min: 0, max: 2, inline: onLoop((*Broker).deleteGroups)},
		{key: int16(kmsg.ElectLeaders), min: 0, max: 2, blocking: onWorker((*Broker).electLeaders)},
		{key: int16(kmsg.IncrementalAlterConfigs), min: 0, max: 1, blocking: onWorker((*Broker).incrementalAlterConfigs)},
		{key: int16(kmsg.AlterPartitionAssignments), min: 0, max: 1, blocking: onWorker((*Broker).alterPartitionReassignments)},
		{key: int16(kmsg.ListPartitionReassignments), min: 0, max: 0, blocking: onWorker((*Broker).listPartitionReassignments)},
		{key: int16(kmsg.OffsetDelete), min: 0, max: 0, inline: onLoop((*Broker).offsetDelete)},
		{key: int16(kmsg.DescribeUserSCRAMCredentials), min: 0, max: 0, blocking: onWorker((*Broker).describeUserScramCredentials)},
		{key: int16(kmsg.AlterUserSCRAMCredentials), min: 0, max: 0, blocking: onWorker((*Broker).alterUserScramCredentials)},
		{key: int16(kmsg.DescribeClientQuotas), min: 0, max: 1, blocking: onWorker((*Broker).describeClientQuotas)},
		{key: int16(kmsg.AlterClientQuotas), min: 0, max: 1, blocking: onWorker((*Broker).alterClientQuotas)},
		{key: int16(kmsg.DescribeQuorum), min: 0, max: 2, blocking: onWorker((*Broker).describeQuorum)},
		{key: int16(kmsg.UpdateFeatures), min: 0, max: 2, blocking: onWorker((*Broker).updateFeatures)},
		{key: int16(kmsg.DescribeCluster), min: 0, max: 2, blocking: onWorker((*Broker).describeCluster)},
		{key: int16(kmsg.DescribeProducers), min: 0, max: 0, blocking: onWorker((*Broker).describeProducers)},
		{key: int16(kmsg.UnregisterBroker), min: 0, max: 0, blocking: onWorker((*Broker).unregisterBroker)},
		{key: int16(kmsg.ConsumerGroupHeartbeat), min: 0, max: 1, level: raft.GroupsLevel, inline: onLoop((*Broker).consumerGroupHeartbeat)},
		{key: int16(kmsg.ShareGroupHeartbeat), min: 1, max: 1, level: raft.ShareGroupsLevel, inline: onLoop((*Broker).shareGroupHeartbeat)},
		{key: int16(kmsg.ShareGroupDescribe), min: 1, max: 1, level: raft.ShareGroupsLevel, inline: onLoop((*Broker).shareGroupDescribe)},
		{key: int16(kmsg.ShareFetch), min: 1, max: 2, level: raft.ShareGroupsLevel, inline: onLoop((*Broker).shareFetch)},
		{key: int16(kmsg.ShareAcknowledge), min: 1, max: 2, level: raft.ShareGroupsLevel, blocking: onWorker((*Broker).shareAcknowledge)},
		{key: int16(kmsg.DescribeShareGroupOffsets), min: 0, max: 1, level: raft.ShareGroupsLevel, inline: onLoop((*Broker).describeShareGroupOffsets)},
		{key: int16(kmsg.AlterShareGroupOffsets), min: 0, max: 0, level: raft.ShareGroupsLevel, inline: onLoop((*Broker).alterShareGroupOffsets)},
		{key: int16(kmsg.DeleteShareGroupOffsets), min: 0, max: 0, level: raft.ShareGroupsLevel, inline: onLoop((*Broker).deleteShareGroupOffsets)},
		{key: int16(kmsg.StreamsGroupHeartbeat), min: 0, max: 0, level: raft.StreamsGroupsLevel, inline: onLoop((*Broker).streamsGroupHeartbeat)},
		{key: int16(kmsg.StreamsGroupDescribe), min: 0, max: 0, level: raft.StreamsGroupsLevel, inline: onLoop((*Broker).streamsGroupDescribe)},
		{key: int16(kmsg.ConsumerGroupDescribe), min: 0, max: 1, level: raft.GroupsLevel, inline: onLoop((*Broker).consumerGroupDescribe)},
		{key: int16(kmsg.GetTelemetrySubscriptions), min: 0, max: 0, inline: onLoop((*Broker).getTelemetrySubscriptions)},
		{key: int16(kmsg.PushTelemetry), min: 0, max: 0, inline: onLoop((*Broker).pushTelemetry)},
		{key: int16(kmsg.ListConfigResources), min: 0, max: 1, blocking: onWorker((*Broker).listConfigResources)},
		{key: int16(kmsg.DescribeTopicPartitions), min: 0, max: 0, blocking: onWorker((*Broker).describeTopicPartitions)},
	}
}

// apiByKey has the rows of apis by their keys. Read-only after init.
var apiByKey [100]*api

func init() {
	apis = table()
	for i := range apis {
		row := &apis[i]
		row.flexible = firstFlexible(row.key, row.max)
		var declared bool
		if row.rights, declared = rightsOf[kmsg.Key(row.key)]; !declared {
			panic("BUG: rightsOf does not say what " + kmsg.NameForKey(row.key) + " needs")
		}
		if row.rights.whole != nil {
			refuseRequest(kmsg.RequestForKey(row.key), errcode.ClusterAuthorizationFailed) // panics if it cannot refuse the API
		}
		if row.raw == nil {
			for v := row.min; v <= row.max; v++ {
				row.shapes = append(row.shapes, wire.ShapeOf(row.key, v))
			}
		}
		apiByKey[row.key] = row
	}
}

// firstFlexible returns the first flexible version of a request, last+1 if there is none.
func firstFlexible(key, last int16) int16 {
	req := kmsg.RequestForKey(key)
	for v := int16(0); v <= last; v++ {
		req.SetVersion(v)
		if req.IsFlexible() {
			return v
		}
	}
	return last + 1
}

// lookup returns the row of a request, or unknownAPI if there is none.
func lookup(key int16) *api {
	if key < 0 || int(key) >= len(apiByKey) || apiByKey[key] == nil {
		return &unknownAPI
	}
	return apiByKey[key]
}

// offered is like lookup, but returns unknownAPI for rows above the finalized metadata level.
func (b *Broker) offered(key int16) *api {
	if row := lookup(key); row.level == 0 || row.level <= b.meta.Image().Level {
		return row
	}
	return &unknownAPI
}
