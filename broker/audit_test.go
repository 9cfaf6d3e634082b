package broker_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"millrace/broker"
	"millrace/broker/request/audit"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const auditFile = "millrace.audit.file"

// audited is a Caller of a broker with an audit trail and an authorizer that allows everything.
type audited struct {
	*testcluster.Caller
	path string
	read int // lines that fresh has returned
}

func newAudited(t *testing.T) *audited {
	path := filepath.Join(t.TempDir(), "audit.log")
	a := &audited{Caller: testcluster.NewCaller(t, testcluster.Authorized(t, "allow.everyone.if.no.acl.found", "true", auditFile, path)), path: path}
	a.fresh()
	return a
}

// fresh returns the lines since its last call.
func (a *audited) fresh() []audit.Line {
	eventually.True(a.T, "the trail is written", func() bool { return a.Broker.Audit().Stats().BacklogBytes == 0 })
	lines := testcluster.AuditLines(a.T, a.path, "")[a.read:]
	a.read += len(lines)
	return lines
}

// changing returns a valid request that changes something, if its API can.
func (a *audited) changing(key, version int16) kmsg.Request {
	testcluster.ImposeNone(a.Broker)
	req := a.Valid(key, version)
	if leave, ok := req.(*kmsg.LeaveGroupRequest); ok {
		leave.Members[0].Reason = new("member was removed by an admin")
	}
	a.fresh()
	testcluster.ImposeNone(a.Broker)
	return req
}

// changesNothing has the versions of recorded APIs whose valid request is no change.
func changesNothing(key kmsg.Key, version int16) bool {
	return key == kmsg.DescribeCluster || key == kmsg.LeaveGroup && version < 5
}

func TestEveryAPIIsRecordedOrKnownToChangeNothing(t *testing.T) {
	t.Parallel()
	a := newAudited(t)
	for _, row := range broker.APIs() {
		key := kmsg.Key(row.Key)
		changes, known := audit.Classify(key)
		if !known {
			t.Errorf("the audit trail does not know %s: add it to rules or to unrecorded in broker/request/audit/requests.go", key.Name())
		}
		if !known || !a.Broker.Offers(row.Key) {
			continue
		}
		for _, v := range slices.Compact([]int16{row.Min, row.Max}) {
			req := a.changing(row.Key, v)
			before := a.Broker.Meta.Image()
			failed := len(testcluster.ErrorsIn(reflect.ValueOf(a.Call(req)), "")) > 0
			lines := a.fresh()
			if !changes || changesNothing(key, v) {
				if after := a.Broker.Meta.Image(); len(lines) > 0 || !after.SameACLs(before) || !after.SameUsers(before) {
					t.Errorf("%s %d is no change, but has changed something or has the lines %+v", key.Name(), v, lines)
				}
				continue
			}
			if len(lines) == 0 {
				t.Errorf("%s %d has no line", key.Name(), v)
			}
			for _, l := range lines {
				if l.Action != key.Name() || l.Principal != "User:ANONYMOUS" || l.Address != "127.0.0.1" || l.Listener != "PLAINTEXT" ||
					!failed && (l.Result != audit.OK || strings.HasSuffix(l.Resource, ":")) || failed && l.Result != audit.Failed {
					t.Errorf("%s %d, failed %t: %+v", key.Name(), v, failed, l)
				}
			}
		}
	}
}

func TestEveryDenialIsOneLine(t *testing.T) {
	t.Parallel()
	a := newAudited(t)
	for _, row := range broker.APIs() {
		key := kmsg.Key(row.Key)
		if len(neededRights[key]) == 0 || !a.Broker.Offers(row.Key) {
			continue
		}
		req := a.changing(row.Key, row.Max)
		testcluster.Impose(a.Broker)
		a.Call(req)
		lines := a.fresh()
		if len(lines) == 0 || slices.ContainsFunc(lines, func(l audit.Line) bool {
			return l.Action != key.Name() || l.Result != audit.Denied || l.Address != "127.0.0.1" || !strings.HasPrefix(l.Error, "needs ")
		}) {
			t.Errorf("%s: %+v", key.Name(), lines)
		}
	}
}

func TestDeniedChangesSayWhatPermittedOnesSay(t *testing.T) {
	t.Parallel()
	a := newAudited(t)
	for _, row := range broker.APIs() {
		key := kmsg.Key(row.Key)
		if changes, _ := audit.Classify(key); !changes || len(neededRights[key]) == 0 || !a.Broker.Offers(row.Key) {
			continue
		}
		req := a.changing(row.Key, row.Max)
		testcluster.Impose(a.Broker)
		a.Call(req)
		denied := a.fresh()
		testcluster.ImposeNone(a.Broker)
		a.Call(req)
		permitted := a.fresh()
		if len(denied) == 0 || len(permitted) == 0 {
			t.Fatalf("%s: denied %+v, permitted %+v", key.Name(), denied, permitted)
		}
		asked, done := askedIn(denied[0]), askedIn(permitted[0])
		if key == kmsg.DeleteACLs { // a permitted one has the ACLs that its filter has matched
			done = map[string]any{"target": "ANY:*", "filter": true, "host": "*", "principal": "*", "operation": "ANY", "pattern": "ANY", "permission": "ANY"}
		}
		if !reflect.DeepEqual(asked, done) {
			t.Errorf("%s: denied %v, permitted %v", key.Name(), asked, done)
		}
	}
}

// askedIn returns the details of a line with its target, and without those that come from the response.
func askedIn(l audit.Line) map[string]any {
	asked := map[string]any{"target": l.Resource}
	_ = json.Unmarshal(l.Detail, &asked) // a line may have no details
	delete(asked, "log_start_offset")
	delete(asked, "topic_id")
	return asked
}

func TestDeniedCommitHasItsOffsetAfterPermittedOnes(t *testing.T) {
	t.Parallel()
	a := newAudited(t)
	for _, version := range []int16{9, 10} {
		commit := a.changing(int16(kmsg.OffsetCommit), version)
		a.Call(commit)
		a.fresh()
		testcluster.Impose(a.Broker, testcluster.Grant(kmsg.ACLPermissionTypeAllow, kmsg.ACLOperationRead, kmsg.ACLResourceTypeGroup))
		a.Call(commit)
		const want = `{"offset":3,"partition":0,"topic":"apis","target":"Group:`
		if l := a.fresh(); len(l) != 1 || l[0].Resource != "Topic:apis" || !strings.HasPrefix(string(l[0].Detail), want) {
			t.Errorf("version %d: %+v", version, l)
		}
	}
}

func TestOnlyAnInitProducerIDThatAbortsIsRecorded(t *testing.T) {
	t.Parallel()
	a := newAudited(t)
	tx := &testcluster.TxnCaller{Caller: a.Caller, ID: "tx"}
	tx.Init()
	tx.Init()
	tx.Want("Produce", tx.Produce(12, &tx.ID, tx.Epoch), 0)
	want := fmt.Sprintf(`InitProducerID TransactionalId:tx ok {"aborted":true,"producer_epoch":%d,"producer_id":%d}`, tx.Epoch, tx.Producer)
	tx.Init()
	tx.Init()
	if l := a.fresh(); len(l) != 1 || fmt.Sprint(l[0].Action, " ", l[0].Resource, " ", l[0].Result, " ", string(l[0].Detail)) != want {
		t.Errorf("%+v", l)
	}
}

// A file in the place of the directory of pending changes stands for a data directory that cannot be written.
func TestEveryChangeIsRefusedIfItCannotBeRecorded(t *testing.T) {
	t.Parallel()
	a := newAudited(t)
	pending := filepath.Join(a.Broker.Options.DataDir, audit.PendingName)
	block := func() {
		eventually.NoError(t, "no change is pending", func() error { return errors.Join(os.RemoveAll(pending), os.WriteFile(pending, nil, 0o600)) })
	}
	for _, row := range broker.APIs() {
		key := kmsg.Key(row.Key)
		if changes, _ := audit.Classify(key); !changes || changesNothing(key, row.Max) || !a.Broker.Offers(row.Key) {
			continue
		}
		req := a.changing(row.Key, row.Max)
		block()
		errs := testcluster.ErrorsIn(reflect.ValueOf(a.Call(req)), "")
		if refused := strings.Contains(fmt.Sprint(errs), kerr.PolicyViolation.Message); refused == (key == kmsg.OffsetCommit) {
			t.Errorf("%s: %v", key.Name(), errs)
		}
		must.OK(t, os.Remove(pending))
	}
	block()
	if _, err := a.Broker.Request(t.Context(), &kmsg.DeleteTopicsRequest{Version: 1, TopicNames: []string{testcluster.CallerTopic}}); err == nil || a.Broker.Meta.Image().Topic(testcluster.CallerTopic) == nil {
		t.Errorf("over the socket: %v", err)
	}
	testcluster.ProduceN(t, testcluster.Client(t, a.Broker), "first-use", 0, 10)
	if lines := a.fresh(); !slices.ContainsFunc(lines, func(l audit.Line) bool { return l.Resource == "Topic:first-use" && l.Result == audit.OK }) {
		t.Errorf("a topic that a producer has created: %+v", lines)
	}
}

func TestRepeatedCommitsOfAConnectionAreCounted(t *testing.T) {
	t.Parallel()
	a := newAudited(t)
	commit := a.changing(int16(kmsg.OffsetCommit), 10)
	for range 20 {
		a.Call(commit)
	}
	must.OK(t, a.Broker.Shutdown(testcluster.Context(t)))
	lines := testcluster.AuditLines(t, a.path, "OffsetCommit")
	lines = lines[len(lines)-2:]
	if string(lines[0].Detail) != `{"offset":3,"partition":0,"topic":"apis"}` || lines[1].Count != 19 || lines[1].Resource != lines[0].Resource {
		t.Errorf("%+v", lines)
	}
}

func TestTrailNamesWhoAuthenticatesAndChanges(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "audit.log")
	b := testcluster.StartLogins(t, "SCRAM-SHA-256", nil, auditFile, path)
	as := func(password string) *kgo.Client {
		return testcluster.Client(t, b, kgo.ClientID("tool"), kgo.SASL(scram.Auth{User: "alice", Pass: password}.AsSha256Mechanism()))
	}
	if err := as("guess").Ping(testcluster.Context(t)); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Fatal(err)
	}
	c := as("secret")
	testcluster.CreateTopic(t, c, "orders", 1, "retention.ms", "1000000")
	testcluster.ProduceN(t, c, "orders", 0, 100)
	operator := audit.Actor{Principal: "Local:ann"}
	must.Get(b.Request(audit.WithActor(t.Context(), operator), &kmsg.DeleteTopicsRequest{Version: 1, TopicNames: []string{"orders"}}))
	must.OK(t, b.Shutdown(testcluster.Context(t)))
	var got []string
	for _, l := range testcluster.AuditLines(t, path, "") {
		if l.Action == "DeleteTopics" {
			l.Detail = nil // it has the topic's id
		}
		if text := strings.TrimSpace(fmt.Sprintln(l.Principal, l.Client, l.Action, l.Resource, l.Result, l.Error+string(l.Detail))); !slices.Contains(got, text) {
			got = append(got, text)
		}
	}
	if want := []string{
		"Local:broker millrace Start Broker:1 ok",
		`User:alice tool Authenticate Listener:SASL_PLAINTEXT denied wrong password{"mechanism":"SCRAM-SHA-256"}`,
		`User:alice tool Authenticate Listener:SASL_PLAINTEXT ok {"mechanism":"SCRAM-SHA-256"}`,
		`User:alice tool CreateTopics Topic:orders ok {"partitions":1,"replication_factor":-1,"set":{"retention.ms":"1000000"}}`,
		"Local:ann  DeleteTopics Topic:orders ok",
		"Local:broker millrace Stop Broker:1 ok",
	}; !slices.Equal(got, want) {
		t.Errorf("the trail:\n%s", strings.Join(got, "\n"))
	}
}
