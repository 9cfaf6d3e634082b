package audit

import (
	"slices"
	"strconv"

	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Names finds the names of what requests identify otherwise. Each function returns "" for something unknown.
type Names struct {
	Topic func(id [16]byte) string
	Token func(hmac []byte) (id string)
}

func (n Names) topic(name string, id [16]byte) string {
	if name == "" && id != [16]byte{} {
		return n.Topic(id)
	}
	return name
}

// rule describes the changes of one API.
type rule struct {
	// changes reports whether a request asks for changes. It is quick. Nil means that all requests do.
	changes func(kmsg.Request) bool
	// asked returns the items of a request. It runs before the handler, which may modify the request.
	asked func(Names, kmsg.Request) []Item
	// answered reports the outcomes in a response.
	answered func(kmsg.Response, *outcomes)
}

func ruleOf[Q kmsg.Request, R kmsg.Response](changes func(Q) bool, asked func(Names, Q) []Item, answered func(R, *outcomes)) rule {
	r := rule{
		asked:    func(n Names, req kmsg.Request) []Item { return asked(n, req.(Q)) },
		answered: func(resp kmsg.Response, o *outcomes) { answered(resp.(R), o) },
	}
	if changes != nil {
		r.changes = func(req kmsg.Request) bool { return changes(req.(Q)) }
	}
	return r
}

// rules has the APIs that change something. Every other API of the broker must be in unrecorded.
var rules = map[kmsg.Key]rule{
	kmsg.CreateTopics:              ruleOf(func(q *kmsg.CreateTopicsRequest) bool { return !q.ValidateOnly }, topicsToCreate, topicsCreated),
	kmsg.DeleteTopics:              ruleOf(nil, topicsToDelete, topicsDeleted),
	kmsg.CreatePartitions:          ruleOf(func(q *kmsg.CreatePartitionsRequest) bool { return !q.ValidateOnly }, partitionsToCreate, partitionsCreated),
	kmsg.DeleteRecords:             ruleOf(nil, recordsToDelete, recordsDeleted),
	kmsg.ElectLeaders:              ruleOf(nil, leadersToElect, leadersElected),
	kmsg.AlterPartitionAssignments: ruleOf(nil, partitionsToReassign, partitionsReassigned),
	kmsg.AlterReplicaLogDirs:       ruleOf(nil, replicasToMove, replicasMoved),
	kmsg.WriteTxnMarkers:           ruleOf(nil, markersToWrite, markersWritten),

	kmsg.AlterConfigs:            ruleOf(func(q *kmsg.AlterConfigsRequest) bool { return !q.ValidateOnly }, configsToReplace, configsReplaced),
	kmsg.IncrementalAlterConfigs: ruleOf(func(q *kmsg.IncrementalAlterConfigsRequest) bool { return !q.ValidateOnly }, configsToAlter, configsAltered),
	kmsg.AlterClientQuotas:       ruleOf(func(q *kmsg.AlterClientQuotasRequest) bool { return !q.ValidateOnly }, quotasToAlter, quotasAltered),
	kmsg.UpdateFeatures:          ruleOf(func(q *kmsg.UpdateFeaturesRequest) bool { return !q.ValidateOnly }, featuresToUpdate, featuresUpdated),
	kmsg.UnregisterBroker:        ruleOf(nil, brokerToUnregister, func(r *kmsg.UnregisterBrokerResponse, o *outcomes) { o.whole(r.ErrorCode) }),
	kmsg.DescribeCluster:         ruleOf(changesMirror, mirrorToChange, mirrorChanged),

	kmsg.CreateACLs:                ruleOf(nil, aclsToCreate, aclsCreated),
	kmsg.DeleteACLs:                ruleOf(nil, aclsToDelete, aclsDeleted),
	kmsg.AlterUserSCRAMCredentials: ruleOf(nil, usersToAlter, usersAltered),
	kmsg.CreateDelegationToken:     ruleOf(nil, tokenToCreate, tokenCreated),
	kmsg.RenewDelegationToken:      ruleOf(nil, tokenToRenew, func(r *kmsg.RenewDelegationTokenResponse, o *outcomes) { o.whole(r.ErrorCode) }),
	kmsg.ExpireDelegationToken:     ruleOf(nil, tokenToExpire, func(r *kmsg.ExpireDelegationTokenResponse, o *outcomes) { o.whole(r.ErrorCode) }),

	kmsg.DeleteGroups:            ruleOf(nil, groupsToDelete, groupsDeleted),
	kmsg.LeaveGroup:              ruleOf(removesMembers, membersToRemove, membersRemoved),
	kmsg.OffsetCommit:            ruleOf(func(q *kmsg.OffsetCommitRequest) bool { return q.Generation < 0 }, offsetsToSet, offsetsSet),
	kmsg.OffsetDelete:            ruleOf(nil, offsetsToDelete, offsetsDeleted),
	kmsg.AlterShareGroupOffsets:  ruleOf(nil, shareOffsetsToSet, shareOffsetsSet),
	kmsg.DeleteShareGroupOffsets: ruleOf(nil, shareOffsetsToDelete, shareOffsetsDeleted),
}

// unrecorded has the APIs of which only the denials are recorded.
var unrecorded = []kmsg.Key{
	// These only read. The topics that Metadata creates are recorded where that happens.
	kmsg.ApiVersions, kmsg.Metadata, kmsg.FindCoordinator, kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch, kmsg.OffsetFetch,
	kmsg.DescribeTopicPartitions, kmsg.DescribeProducers, kmsg.DescribeConfigs, kmsg.ListConfigResources, kmsg.DescribeLogDirs,
	kmsg.DescribeQuorum, kmsg.ListPartitionReassignments, kmsg.DescribeACLs, kmsg.DescribeUserSCRAMCredentials,
	kmsg.DescribeDelegationToken, kmsg.DescribeClientQuotas, kmsg.ListGroups, kmsg.DescribeGroups, kmsg.ConsumerGroupDescribe,
	kmsg.ShareGroupDescribe, kmsg.StreamsGroupDescribe, kmsg.DescribeShareGroupOffsets, kmsg.DescribeTransactions, kmsg.ListTransactions,
	// This one is always refused.
	kmsg.StreamsGroupTopologyDescriptionUpdate,
	// These are the daily work of producers and consumers. So is StreamsGroupHeartbeat, whose topics are recorded like those of Metadata.
	// An InitProducerID that aborts a transaction is recorded where that happens.
	kmsg.Produce, kmsg.Fetch, kmsg.ShareFetch, kmsg.ShareAcknowledge, kmsg.JoinGroup, kmsg.SyncGroup, kmsg.Heartbeat,
	kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat, kmsg.StreamsGroupHeartbeat, kmsg.InitProducerID, kmsg.AddPartitionsToTxn,
	kmsg.AddOffsetsToTxn, kmsg.TxnOffsetCommit, kmsg.EndTxn, kmsg.GetTelemetrySubscriptions, kmsg.PushTelemetry,
	// The outcome of these is recorded as an authentication.
	kmsg.SASLHandshake, kmsg.SASLAuthenticate,
}

// Classify reports whether the requests of an API can change something, and whether this package knows the API at all.
func Classify(key kmsg.Key) (changes, known bool) {
	_, changes = rules[key]
	return changes, changes || slices.Contains(unrecorded, key)
}

// Records reports whether a request needs BeginRequest. It does not block.
func (t *Trail) Records(req kmsg.Request) bool {
	if t == nil {
		return false
	}
	r, ok := rules[kmsg.Key(req.Key())]
	return ok && (r.changes == nil || r.changes(req))
}

// Request is a Change that was made from a request of Kafka's protocol.
type Request struct {
	change *Change
	rule   rule
	items  []Item
}

// BeginRequest is Begin for a request of Kafka's protocol. It returns nil for a request that changes nothing.
func (t *Trail) BeginRequest(who Actor, req kmsg.Request) (r *Request, err error) {
	action := kmsg.NameForKey(req.Key())
	switch kmsg.Key(req.Key()) {
	case kmsg.OffsetCommit:
		return t.BeginImplied(who, action, req), nil
	case kmsg.DescribeCluster: // it only carries the command
		action = "AlterMirror"
	}
	if r = t.describe(req); r != nil {
		if r.change, err = t.Begin(who, action, r.items...); err != nil {
			return nil, err
		}
	}
	return r, nil
}

// BeginImplied is BeginHurried for a request of Kafka's protocol that is part of an application's work.
func (t *Trail) BeginImplied(who Actor, action string, req kmsg.Request) *Request {
	r := t.describe(req)
	if r != nil {
		r.change = t.BeginHurried(who, action, r.items...)
	}
	return r
}

// describe returns the changes of a request, or nil if it has none.
func (t *Trail) describe(req kmsg.Request) *Request {
	if !t.Records(req) {
		return nil
	}
	r := &Request{rule: rules[kmsg.Key(req.Key())]}
	if r.items = r.rule.asked(t.o.Names, req); len(r.items) == 0 {
		return nil
	}
	return r
}

// Settle takes the results from the response, which it does not keep. It does not block.
func (r *Request) Settle(resp kmsg.Response) {
	if r != nil {
		o := outcomes{codes: map[any][]int16{}, items: r.items}
		r.rule.answered(resp, &o)
		r.items = o.settled()
	}
}

// Changed reports whether Settle has found a change that has taken effect.
func (r *Request) Changed() bool {
	return r != nil && slices.ContainsFunc(r.items, func(item Item) bool { return item.Result == OK })
}

// End is Change.End with the results of Settle.
func (r *Request) End() {
	if r != nil {
		r.change.End(r.items...)
	}
}

// outcomes collects the error codes of a response.
type outcomes struct {
	items []Item          // a rule may replace them, if only the response names the resources
	codes map[any][]int16 // by Item.key, in the order of the response
	rest  *int16          // for the items without a code of their own
}

func (o *outcomes) add(key any, code int16) { o.codes[key] = append(o.codes[key], code) }

// whole sets the code of a response that has one for all items.
func (o *outcomes) whole(code int16) { o.rest = &code }

// top sets the top-level code of a response that has codes for its items too.
func (o *outcomes) top(code int16) {
	if code != errcode.None {
		o.whole(code)
	}
}

// settled returns the items with their results. Items with the same key take the codes of that key in turn, or share one.
func (o *outcomes) settled() []Item {
	for i := range o.items {
		item := &o.items[i]
		switch codes := o.codes[item.key]; {
		case len(codes) > 0:
			item.settle(codes[0])
			if len(codes) > 1 {
				o.codes[item.key] = codes[1:]
			}
		case o.rest != nil:
			item.settle(*o.rest)
		}
	}
	return o.items
}

// WithCode returns the item with the result that one of Kafka's error codes means.
func (item Item) WithCode(code int16) Item {
	item.settle(code)
	return item
}

func (item *Item) settle(code int16) {
	switch code {
	case errcode.None:
		item.Result = OK
		return
	case errcode.TopicAuthorizationFailed, errcode.GroupAuthorizationFailed, errcode.ClusterAuthorizationFailed,
		errcode.TransactionalIDAuthorizationFailed, errcode.DelegationTokenAuthorizationFailed:
		item.Result = Denied
	case errcode.RequestTimedOut, errcode.UnknownServerError, errcode.NotEnoughReplicasAfterAppend, errcode.KafkaStorageError,
		errcode.NotController, errcode.NotCoordinator, errcode.CoordinatorNotAvailable, errcode.NotLeaderOrFollower:
		item.Result = Unknown // the last four also end a wait for a change that is under way
	default:
		item.Result = Failed
	}
	item.Error = kerr.TypedErrorForCode(code).Message
}

// keyed returns an item that has its code under a key.
func keyed(key any, resource string, detail Fields) Item {
	item := NewItem(resource, detail)
	item.key = key
	return item
}

// ofOffsets returns an item that concerns a group's offsets in a topic.
func ofOffsets(key any, groupID, topicName string, detail Fields) Item {
	detail["topic"] = topicName
	item := keyed(key, group(groupID), detail)
	item.within = clip(topic(topicName))
	return item
}

// partition is the key of an item that concerns one partition.
type partition struct {
	topic string
	index int32
}

// Cluster is the resource of what concerns no smaller one.
const Cluster = "Cluster:kafka-cluster"

// Resource returns the name in the trail of a resource of ACLs.
func Resource(kind kmsg.ACLResourceType, name string) string {
	switch kind {
	case kmsg.ACLResourceTypeTopic:
		return topic(name)
	case kmsg.ACLResourceTypeGroup:
		return group(name)
	case kmsg.ACLResourceTypeCluster:
		return "Cluster:" + name
	case kmsg.ACLResourceTypeTransactionalId:
		return "TransactionalId:" + name
	case kmsg.ACLResourceTypeDelegationToken:
		return "DelegationToken:" + name
	case kmsg.ACLResourceTypeUser:
		return "User:" + name
	default:
		return kind.String() + ":" + name
	}
}

func topic(name string) string { return "Topic:" + name }
func group(name string) string { return "Group:" + name }
func broker(id int32) string   { return "Broker:" + strconv.Itoa(int(id)) }

func orElse(s *string, otherwise string) string {
	if s == nil {
		return otherwise
	}
	return *s
}
