package broker

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"millrace/broker/acl"
	"millrace/broker/errcode"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const standardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

func authorized(t testing.TB, settings ...string) func(*Options) {
	return func(o *Options) {
		o.Config = testConfig(t, append(settings, "authorizer.class.name", standardAuthorizer)...)
	}
}

// grant is a rule for every client and every resource of a kind.
func grant(permission kmsg.ACLPermissionType, op kmsg.ACLOperation, kind kmsg.ACLResourceType) raft.ACL {
	return raft.ACL{ResourceType: int8(kind), Pattern: 3, Name: "*", Principal: "User:*", Host: "*", Operation: int8(op), Permission: int8(permission)}
}

// impose puts rules into force, past the metadata, which would take longer.
func impose(b *Broker, rules ...raft.ACL) {
	b.authorizer.rules.Store(acl.Compile(rules, acl.Options{}))
}

// imposeNone lets everybody do everything, with an authorizer.
func imposeNone(b *Broker) {
	b.authorizer.rules.Store(acl.Compile(nil, acl.Options{AllowIfNone: true}))
}

// needed is a right without which a request fails with a code. Where another one would do instead, it is in or.
type needed struct {
	right
	code int16
	or   []right
}

func needs(op kmsg.ACLOperation, kind kmsg.ACLResourceType, or ...right) needed {
	return needed{right{op, kind}, denied(kind), or}
}

// neededRights has all that the requests of apiCaller.valid need. An API that answers everyone, or filters its answer, has none.
var neededRights = map[kmsg.Key][]needed{
	kmsg.ApiVersions: nil, kmsg.SASLHandshake: nil, kmsg.SASLAuthenticate: nil, kmsg.DescribeCluster: nil,
	kmsg.GetTelemetrySubscriptions: nil, kmsg.PushTelemetry: nil,
	kmsg.CreateDelegationToken: nil, kmsg.RenewDelegationToken: nil, kmsg.ExpireDelegationToken: nil, kmsg.DescribeDelegationToken: nil,
	kmsg.ListGroups: nil, kmsg.ListTransactions: nil, // TestListsLeaveOutWhatTheClientMayNotDescribe

	kmsg.Produce:                 {needs(toWrite, aTopic)},
	kmsg.Fetch:                   {needs(toRead, aTopic)},
	kmsg.Metadata:                {needs(toDescribe, aTopic)},
	kmsg.DescribeTopicPartitions: {needs(toDescribe, aTopic)},
	kmsg.ListOffsets:             {needs(toDescribe, aTopic)},
	kmsg.OffsetForLeaderEpoch:    {needs(toDescribe, aTopic, right{toActForTheCluster, theCluster})},
	kmsg.DescribeProducers:       {needs(toRead, aTopic)},
	kmsg.CreateTopics:            {{right{toCreate, aTopic}, errcode.TopicAuthorizationFailed, []right{{toCreate, theCluster}}}},
	kmsg.DeleteTopics:            {needs(toDelete, aTopic, right{toDelete, theCluster})},
	kmsg.DeleteRecords:           {needs(toDelete, aTopic)},
	kmsg.CreatePartitions:        {needs(toAlter, aTopic)},
	kmsg.DescribeConfigs:         {needs(toDescribeConfigs, aTopic)},
	kmsg.AlterConfigs:            {needs(toAlterConfigs, aTopic)},
	kmsg.IncrementalAlterConfigs: {needs(toAlterConfigs, aTopic)},
	kmsg.ListConfigResources:     {needs(toDescribeConfigs, theCluster)},

	kmsg.FindCoordinator:        {needs(toDescribe, aGroup)},
	kmsg.JoinGroup:              {needs(toRead, aGroup)},
	kmsg.SyncGroup:              {needs(toRead, aGroup)},
	kmsg.Heartbeat:              {needs(toRead, aGroup)},
	kmsg.LeaveGroup:             {needs(toRead, aGroup)},
	kmsg.DescribeGroups:         {needs(toDescribe, aGroup)},
	kmsg.DeleteGroups:           {needs(toDelete, aGroup)},
	kmsg.OffsetCommit:           {needs(toRead, aGroup), needs(toRead, aTopic)},
	kmsg.OffsetFetch:            {needs(toDescribe, aGroup), needs(toDescribe, aTopic)},
	kmsg.OffsetDelete:           {needs(toDelete, aGroup), needs(toRead, aTopic)},
	kmsg.ConsumerGroupHeartbeat: {needs(toRead, aGroup), needs(toDescribe, aTopic)},
	kmsg.ConsumerGroupDescribe:  {needs(toDescribe, aGroup), needs(toDescribe, aTopic)},

	kmsg.ShareGroupHeartbeat:       {needs(toRead, aGroup), needs(toDescribe, aTopic)},
	kmsg.ShareGroupDescribe:        {needs(toDescribe, aGroup), needs(toDescribe, aTopic)},
	kmsg.ShareFetch:                {needs(toRead, aGroup), needs(toRead, aTopic)},
	kmsg.ShareAcknowledge:          {needs(toRead, aGroup), needs(toRead, aTopic)},
	kmsg.DescribeShareGroupOffsets: {needs(toDescribe, aGroup), needs(toDescribe, aTopic)},
	kmsg.AlterShareGroupOffsets:    {needs(toRead, aGroup), needs(toRead, aTopic)},
	kmsg.DeleteShareGroupOffsets:   {needs(toDelete, aGroup), needs(toRead, aTopic)},

	kmsg.StreamsGroupHeartbeat: {needs(toRead, aGroup), needs(toDescribe, aTopic)},
	kmsg.StreamsGroupDescribe:  {needs(toDescribe, aGroup), needs(toDescribe, aTopic)},

	kmsg.InitProducerID:       {needs(toWriteIdempotently, theCluster, right{toWrite, aTopic})},
	kmsg.AddPartitionsToTxn:   {needs(toWrite, aTransaction), needs(toWrite, aTopic)},
	kmsg.AddOffsetsToTxn:      {needs(toWrite, aTransaction), needs(toRead, aGroup)},
	kmsg.EndTxn:               {needs(toWrite, aTransaction)},
	kmsg.TxnOffsetCommit:      {needs(toWrite, aTransaction), needs(toRead, aGroup), needs(toRead, aTopic)},
	kmsg.WriteTxnMarkers:      {needs(toAlter, theCluster, right{toActForTheCluster, theCluster})},
	kmsg.DescribeTransactions: {needs(toDescribe, aTransaction)},

	kmsg.DescribeACLs:                 {needs(toDescribe, theCluster)},
	kmsg.CreateACLs:                   {needs(toAlter, theCluster)},
	kmsg.DeleteACLs:                   {needs(toAlter, theCluster)},
	kmsg.DescribeUserSCRAMCredentials: {needs(toDescribe, theCluster)},
	kmsg.AlterUserSCRAMCredentials:    {needs(toAlter, theCluster)},
	kmsg.DescribeClientQuotas:         {needs(toDescribeConfigs, theCluster)},
	kmsg.AlterClientQuotas:            {needs(toAlterConfigs, theCluster)},
	kmsg.DescribeLogDirs:              {needs(toDescribe, theCluster)},
	kmsg.AlterReplicaLogDirs:          {needs(toAlter, theCluster)},
	kmsg.DescribeQuorum:               {needs(toDescribe, theCluster)},
	kmsg.ElectLeaders:                 {needs(toAlter, theCluster)},
	kmsg.AlterPartitionAssignments:    {needs(toAlter, theCluster)},
	kmsg.ListPartitionReassignments:   {needs(toDescribe, theCluster)},
	kmsg.UpdateFeatures:               {needs(toAlter, theCluster)},
	kmsg.UnregisterBroker:             {needs(toAlter, theCluster)},
}

// placeless are the versions whose answer has no place for an error: it is empty.
var placeless = map[kmsg.Key]int16{kmsg.DescribeLogDirs: 2, kmsg.ElectLeaders: 0}

// Every API works with exactly the rights that it needs, and fails with Kafka's code without any one of them, whatever else the client may do.
func TestEachAPINeedsItsRights(t *testing.T) {
	a := newAPICaller(t, authorized(t, "allow.everyone.if.no.acl.found", "true"))
	for _, row := range apis {
		if row.level > a.b.meta.Image().Level {
			continue
		}
		key := kmsg.Key(row.key)
		all, declared := neededRights[key]
		if !declared {
			t.Errorf("%s has no row in neededRights", kmsg.NameForKey(row.key))
			continue
		}
		if key == kmsg.SASLHandshake || key == kmsg.SASLAuthenticate {
			continue // who asks has no rights yet: TestRequestsAroundALogin
		}
		if key >= kmsg.CreateDelegationToken && key <= kmsg.DescribeDelegationToken {
			continue // TestThereAreNoDelegationTokens
		}
		versions := slices.Compact([]int16{row.min, row.max})
		if key == kmsg.AddPartitionsToTxn {
			versions[1] = batchedAddPartitions - 1
			a.checkRights("AddPartitionsToTxn of brokers", []needed{needs(toActForTheCluster, theCluster)}, false, func() kmsg.Request { return a.valid(row.key, row.max) })
		}
		for _, v := range versions {
			last, some := placeless[key]
			a.checkRights(kmsg.NameForKey(row.key), all, some && v <= last, func() kmsg.Request { return a.valid(row.key, v) })
		}
	}
}

// checkRights sends a request with the rights that it needs, and without each of them. A silent refusal is an empty answer.
func (a *apiCaller) checkRights(what string, all []needed, silent bool, request func() kmsg.Request) {
	a.t.Helper()
	try := func(rules ...raft.ACL) ([]string, int16) {
		imposeNone(a.b)
		req := request() // which may need other requests
		impose(a.b, rules...)
		resp := a.call(req)
		imposeNone(a.b)
		return errorsIn(reflect.ValueOf(resp), what), req.GetVersion()
	}
	var only []raft.ACL
	for _, n := range all {
		only = append(only, grant(3, n.op, n.kind))
	}
	if bad, v := try(only...); len(bad) > 0 {
		a.t.Errorf("%s version %d with its rights: %q", what, v, bad)
	}
	for _, n := range all {
		rules := []raft.ACL{grant(2, n.op, n.kind)}
		for _, kind := range []kmsg.ACLResourceType{aTopic, aGroup, aTransaction, theCluster} {
			rules = append(rules, grant(3, kmsg.ACLOperationAll, kind))
		}
		for _, or := range n.or {
			rules = append(rules, grant(2, or.op, or.kind))
		}
		got, v := try(rules...)
		want := ": " + kerr.ErrorForCode(n.code).Error()
		if len(got) == 0 && !silent || slices.ContainsFunc(got, func(s string) bool { return !strings.HasSuffix(s, want) }) {
			a.t.Errorf("%s version %d without %v on %v: %q, want %q", what, v, n.op, n.kind, got, want)
		}
	}
}

// Fields of requests that apiCaller.valid does not fill.
func TestEachResourceFieldNeedsItsRight(t *testing.T) {
	a := newAPICaller(t, authorized(t, "allow.everyone.if.no.acl.found", "true"))
	described := func(kind kmsg.ConfigResourceType, name string) func() kmsg.Request {
		return func() kmsg.Request {
			req := kmsg.NewPtrDescribeConfigsRequest()
			req.Version = 4
			req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
			return req
		}
	}
	for _, c := range []struct {
		what    string
		all     []needed
		request func() kmsg.Request
	}{
		{"DescribeConfigs of a broker", []needed{needs(toDescribeConfigs, theCluster)}, described(kmsg.ConfigResourceTypeBroker, "1")},
		{"DescribeConfigs of a logger", []needed{needs(toDescribeConfigs, theCluster)}, described(kmsg.ConfigResourceTypeBrokerLogger, "1")},
		{"IncrementalAlterConfigs of a broker", []needed{needs(toAlterConfigs, theCluster)}, func() kmsg.Request {
			req := setBrokerConfig("", "log.cleaner.threads", "2")
			req.Version = 1
			return req
		}},
		{"AlterConfigs of a broker", []needed{needs(toAlterConfigs, theCluster)}, func() kmsg.Request {
			req := kmsg.NewPtrAlterConfigsRequest()
			req.Version = 2
			req.Resources = []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker}}
			return req
		}},
		{"Metadata by id", []needed{needs(toDescribe, aTopic)}, func() kmsg.Request {
			req := kmsg.NewPtrMetadataRequest()
			req.Version = 13
			req.Topics = []kmsg.MetadataRequestTopic{{TopicID: a.id}}
			return req
		}},
		{"Metadata that creates", []needed{needs(toDescribe, aTopic), needs(toCreate, aTopic, right{toCreate, theCluster})}, func() kmsg.Request {
			req := kmsg.NewPtrMetadataRequest()
			req.Version, req.AllowAutoTopicCreation = 13, true
			req.Topics = []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr(a.fresh("new"))}}
			return req
		}},
		{"DeleteTopics by id", []needed{needs(toDelete, aTopic, right{toDelete, theCluster})}, func() kmsg.Request {
			name := a.topic()
			req := kmsg.NewPtrDeleteTopicsRequest()
			req.Version, req.TimeoutMillis = 6, 10_000
			req.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: a.b.meta.Image().Topic(name).ID}}
			return req
		}},
		{"DeleteTopics by the cluster's right", []needed{{right{toDelete, theCluster}, errcode.TopicAuthorizationFailed, []right{{toDelete, aTopic}}}}, func() kmsg.Request { return a.valid(20, 6) }},
		{"CreateTopics by the cluster's right", []needed{{right{toCreate, theCluster}, errcode.TopicAuthorizationFailed, []right{{toCreate, aTopic}}}}, func() kmsg.Request { return a.valid(19, 7) }},
		{"InitProducerId by a topic's right", []needed{{right{toWrite, aTopic}, errcode.ClusterAuthorizationFailed, []right{{toWriteIdempotently, theCluster}}}}, func() kmsg.Request { return a.valid(22, 5) }},
		{"OffsetForLeaderEpoch by the cluster's right", []needed{{right{toActForTheCluster, theCluster}, errcode.TopicAuthorizationFailed, []right{{toDescribe, aTopic}}}}, func() kmsg.Request { return a.valid(23, 4) }},
	} {
		a.checkRights(c.what, c.all, false, c.request)
	}
}

// provedElsewhere are the declared rights that other tests take away: those of TestEachResourceFieldNeedsItsRight, and of rights_test.go.
var provedElsewhere = map[kmsg.Key][]right{
	kmsg.Produce:                 {{toWrite, aTransaction}},
	kmsg.Metadata:                {{toCreate, aTopic}, {toCreate, theCluster}},
	kmsg.CreateTopics:            {{toDescribeConfigs, aTopic}},
	kmsg.DeleteTopics:            {{toDescribe, aTopic}},
	kmsg.DescribeConfigs:         {{toDescribeConfigs, theCluster}, {toDescribeConfigs, aGroup}},
	kmsg.AlterConfigs:            {{toAlterConfigs, theCluster}, {toAlterConfigs, aGroup}},
	kmsg.IncrementalAlterConfigs: {{toAlterConfigs, theCluster}, {toAlterConfigs, aGroup}},
	kmsg.FindCoordinator:         {{toDescribe, aTransaction}},
	kmsg.ListGroups:              {{toDescribe, theCluster}, {toDescribe, aGroup}},
	kmsg.DescribeTransactions:    {{toDescribe, aTopic}},
	kmsg.ListTransactions:        {{toDescribe, aTransaction}},
	kmsg.StreamsGroupHeartbeat:   {{toCreate, aTopic}, {toCreate, theCluster}},
}

// No right is declared that no test takes away.
func TestDeclaredRightsAreProved(t *testing.T) {
	for key, r := range rightsOf {
		name := kmsg.NameForKey(int16(key))
		all, listed := neededRights[key]
		if !listed || len(all) == 0 && r.whole != nil {
			t.Errorf("nothing proves what %s needs", name)
		}
		proved := slices.Clone(provedElsewhere[key])
		for _, n := range all {
			proved = append(append(proved, n.right), n.or...)
		}
		for _, each := range r.each {
			if !slices.Contains(proved, each) {
				t.Errorf("nothing proves that %s needs %v on %v", name, each.op, each.kind)
			}
		}
	}
}
