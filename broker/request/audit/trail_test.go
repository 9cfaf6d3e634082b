package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
	"unicode"

	"millrace/broker/protocol/mirrorapi"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var alice = Actor{Principal: "User:alice", Address: "10.0.0.1", Listener: "SASL_SSL", Client: "tool"}

// place is the directory of a trail, with a clock that stands still.
type place struct {
	t       *testing.T
	dir     string
	file    string
	elapsed atomic.Int64
}

func newPlace(t *testing.T) *place {
	dir := t.TempDir()
	return &place{t: t, dir: dir, file: filepath.Join(dir, "audit.log")}
}

func (p *place) options() Options {
	return Options{
		File: p.file, Pending: filepath.Join(p.dir, PendingName), NodeID: 1, Logger: slog.New(slog.DiscardHandler),
		Now:   func() time.Time { return time.Unix(1_800_000_000, p.elapsed.Load()) },
		Names: Names{Token: func([]byte) string { return "token-1" }},
	}
}

// open returns a trail, and a function that closes it before the end of the test.
func (p *place) open() (*Trail, func()) {
	trail := must.Get(Open(p.options()))
	done := sync.OnceFunc(trail.Close)
	p.t.Cleanup(done)
	return trail, done
}

// fill makes the trail's path a disk that is full.
func (p *place) fill() { must.OK(p.t, os.Symlink("/dev/full", p.file)) }

func (p *place) pendingFiles() int {
	files, _ := os.ReadDir(filepath.Join(p.dir, PendingName))
	return len(files)
}

// lines returns the lines of all files of the trail that have an action.
func (p *place) lines(action string) (lines []Line) {
	for _, path := range must.Get(filepath.Glob(p.file + "*")) {
		text := must.Get(os.ReadFile(path))
		lines = append(lines, parse(p.t, text[:bytes.LastIndexByte(text, '\n')+1], action)...)
	}
	return lines
}

func parse(t *testing.T, text []byte, action string) (lines []Line) {
	t.Helper()
	for one := range bytes.Lines(text) {
		var l Line
		if err := json.Unmarshal(one, &l); err != nil {
			t.Fatalf("%q: %v", one, err)
		}
		if l.Action == action {
			lines = append(lines, l)
		}
	}
	return lines
}

func events(lines []Line) (n int64) {
	for _, l := range lines {
		n += max(l.Count, 1)
	}
	return n
}

// deleteTopic records a successful change.
func deleteTopic(trail *Trail, name string, detail Fields) error {
	item := NewItem(topic(name), detail)
	c, err := trail.Begin(alice, "DeleteTopics", item)
	c.End(item.WithCode(0))
	return err
}

func TestChangeIsOneLineWithAllFields(t *testing.T) {
	p := newPlace(t)
	trail, done := p.open()
	must.OK(t, deleteTopic(trail, "a<b>", Fields{"offset": int64(math.MaxInt64)}))
	done()
	want := `{"time":"2027-01-15T08:00:00.000Z","node":1,"principal":"User:alice","address":"10.0.0.1","listener":"SASL_SSL","client":"tool",` +
		`"action":"DeleteTopics","resource":"Topic:a<b>","result":"ok","detail":{"offset":9223372036854775807},"request":"18fae27693b40000","seq":2}`
	if lines := strings.Split(string(must.Get(os.ReadFile(p.file))), "\n"); len(lines) != 4 || lines[1] != want || p.pendingFiles() != 0 {
		t.Errorf("%d pending files, and the lines %q", p.pendingFiles(), lines)
	}
}

func TestTrailThatIsOffAllocatesNothing(t *testing.T) {
	var off *Trail
	req := kmsg.NewPtrDeleteTopicsRequest()
	if n := testing.AllocsPerRun(10, func() {
		off.Authenticated(alice, "PLAIN", "")
		off.AuthenticationFailed(alice, "PLAIN", "wrong password")
		off.Denied(alice, "Produce", "Topic:t", "needs WRITE")
		r, _ := off.BeginRequest(alice, req)
		r.Settle(nil)
		r.End()
	}); n != 0 || off.Records(req) {
		t.Errorf("%v allocations", n)
	}
}

func TestNamesStayText(t *testing.T) {
	p := newPlace(t)
	trail, done := p.open()
	name := "a\n{\"action\":\"x\"}\r\x1b[2J\x7f\u009b\u202e\u2028\U000e0001\"\\ü"
	names := [][2]string{{name, name}, {"a\xff", `a\xff`}, {strings.Repeat("ü", 5000), strings.Repeat("ü", (textBytesMax-3)/2) + "…"}}
	for _, n := range names {
		trail.Denied(Actor{Principal: n[0], Client: n[0]}, "Fetch", n[0], n[0])
	}
	must.OK(t, deleteTopic(trail, name, Fields{name: []string{name}}))
	done()
	if text := string(must.Get(os.ReadFile(p.file))); strings.ContainsFunc(text, func(r rune) bool { return r != '\n' && !unicode.IsGraphic(r) }) {
		t.Errorf("the file has invisible characters: %q", text)
	}
	lines := p.lines("Fetch")
	for i, n := range names {
		if l := lines[i]; l.Principal != n[1] || l.Client != n[1] || l.Resource != n[1] || l.Error != n[1] {
			t.Errorf("%.30q became %+v", n[0], l)
		}
	}
}

func TestFloodsAreCountedInBoundedLines(t *testing.T) {
	p := newPlace(t)
	trail, _ := p.open()
	const each = 5000
	for range each {
		trail.Denied(alice, "Produce", "Topic:t", "needs WRITE")
	}
	for i := range each {
		trail.Denied(alice, "Fetch", fmt.Sprint("Topic:", i), "needs READ")
	}
	for i := range each {
		trail.AuthenticationFailed(Actor{Principal: fmt.Sprint("User:", i)}, "PLAIN", "unknown user")
	}
	must.OK(t, deleteTopic(trail, "t", nil))
	p.elapsed.Add(int64(10 * time.Second))
	eventually.True(t, "all events are in the file", func() bool {
		return events(p.lines("Produce")) == each && events(p.lines("Fetch")) == each && events(p.lines(authenticate)) == each
	})
	if same := p.lines("Produce"); len(same) != 11 || same[10].Count != each-10 || same[10].Resource != "Topic:t" || same[10].Since == "" {
		t.Errorf("equal denials became %+v", same)
	}
	fetches := p.lines("Fetch")
	if last := fetches[len(fetches)-1]; last.Principal != alice.Principal || last.Resource != Any {
		t.Errorf("denials of many topics end with %+v", last)
	}
	if n := trail.Stats().Lines; n > singlesMax+2*kindsMax || len(p.lines("DeleteTopics")) != 1 {
		t.Errorf("%d lines, with the changes %+v", n, p.lines("DeleteTopics"))
	}
}

func TestRotationLosesNoLine(t *testing.T) {
	p := newPlace(t)
	trail, done := p.open()
	var clients sync.WaitGroup
	for range 4 {
		clients.Go(func() {
			for range 500 {
				trail.Authenticated(alice, "PLAIN", "")
			}
		})
	}
	for i := range 5 {
		must.OK(t, os.Rename(p.file, fmt.Sprint(p.file, ".", i)))
		must.OK(t, deleteTopic(trail, fmt.Sprint(i), nil))
		eventually.True(t, "the change is in a new file", func() bool {
			text, _ := os.ReadFile(p.file)
			return bytes.Contains(text, fmt.Appendf(nil, `"Topic:%d"`, i))
		})
	}
	clients.Wait()
	done()
	if logins, changes := len(p.lines(authenticate)), len(p.lines("DeleteTopics")); logins != 2000 || changes != 5 {
		t.Errorf("%d authentications and %d changes", logins, changes)
	}
}

func TestFullDiskKeepsChangesAndThenRefusesThem(t *testing.T) {
	p := newPlace(t)
	p.fill()
	trail, _ := p.open()
	eventually.True(t, "the trail fails", func() bool { return trail.Stats().Failing })
	trail.Denied(alice, "Produce", "Topic:t", "needs WRITE")
	must.OK(t, deleteTopic(trail, "small", nil))
	must.OK(t, deleteTopic(trail, "large", Fields{"bytes": []string{strings.Repeat("x", backlogBytesMax)}}))
	if err := deleteTopic(trail, "refused", nil); !errors.Is(err, errBacklog) || trail.Stats().Refused != 1 {
		t.Errorf("beyond the backlog: %v, %+v", err, trail.Stats())
	}
	item := NewItem(topic("first-use"), nil)
	trail.BeginHurried(alice, "DeleteTopics", item).End(item.WithCode(0))

	must.OK(t, os.Remove(p.file))
	eventually.True(t, "the backlog is written", func() bool { return trail.Stats().BacklogBytes == 0 && p.pendingFiles() == 0 })
	var got []string
	for _, l := range p.lines("DeleteTopics") {
		got = append(got, l.Resource+" "+string(l.Result))
	}
	if !slices.Equal(got, []string{"Topic:small ok", "Topic:large ok", "* failed", "Topic:first-use ok"}) || trail.Stats().Failing {
		t.Errorf("%q, %+v", got, trail.Stats())
	}
	must.OK(t, deleteTopic(trail, "again", nil))
}

func TestNextStartAddsWhatWasPending(t *testing.T) {
	p := newPlace(t)
	p.fill()
	trail, done := p.open()
	eventually.True(t, "the trail fails", func() bool { return trail.Stats().Failing })
	must.OK(t, deleteTopic(trail, "ended", nil))
	must.Get(trail.Begin(alice, "DeleteTopics", NewItem(topic("begun"), nil)))
	done()
	if err := deleteTopic(trail, "late", nil); !errors.Is(err, errClosed) {
		t.Errorf("after Close: %v", err)
	}
	const torn = `{"time":"20`
	must.OK(t, os.Remove(p.file))
	must.OK(t, os.WriteFile(p.file, []byte(torn), 0o600))
	must.OK(t, os.WriteFile(filepath.Join(p.dir, PendingName, "1"+unfinished), []byte("{"), 0o600))
	for range 2 {
		_, done = p.open()
		done()
	}
	lines := parse(t, bytes.TrimPrefix(must.Get(os.ReadFile(p.file)), []byte(torn+"\n")), "DeleteTopics")
	if len(lines) != 2 || lines[0].Result != OK || lines[1].Result != Unknown || lines[1].Actor != alice || p.pendingFiles() != 0 {
		t.Errorf("%+v, and %d pending files", lines, p.pendingFiles())
	}
}

func TestChangeThatCannotBeStoredIsRefused(t *testing.T) {
	p := newPlace(t)
	trail, _ := p.open()
	if _, err := trail.Begin(alice, "DeleteTopics", make([]Item, itemsMax+1)...); !errors.Is(err, errTooMany) {
		t.Errorf("a huge request: %v", err)
	}
	must.OK(t, os.WriteFile(filepath.Join(p.dir, PendingName), nil, 0o600))
	if err := deleteTopic(trail, "t", nil); !errors.Is(err, errPending) {
		t.Errorf("without a directory: %v", err)
	}
}

// A named pipe that is not read stands for a disk that hangs.
func TestHangingDiskBlocksNoClient(t *testing.T) {
	p := newPlace(t)
	must.OK(t, syscall.Mkfifo(p.file, 0o600))
	reader := must.Get(os.OpenFile(p.file, os.O_RDONLY|syscall.O_NONBLOCK, 0))
	defer func() { _ = reader.Close() }()
	trail, done := p.open()
	who := alice
	who.Client = strings.Repeat("c", textBytesMax)
	const logins = backlogBytesMax/textBytesMax + 1000
	for range logins {
		trail.Authenticated(who, "PLAIN", "")
	}
	item := NewItem(topic("t"), nil)
	trail.BeginHurried(alice, "AutoCreateTopics", item).End(item.WithCode(0))
	if s := trail.Stats(); s.BacklogBytes > backlogBytesMax+2*textBytesMax {
		t.Errorf("%+v", s)
	}
	go done()
	text := must.Get(io.ReadAll(reader))
	if n := events(parse(t, text, authenticate)); n != logins || !bytes.Contains(text, []byte("AutoCreateTopics")) {
		t.Errorf("%d of %d authentications", n, logins)
	}
}

func TestFailedWriteIsTakenBack(t *testing.T) {
	f := file{path: filepath.Join(t.TempDir(), "audit.log")}
	defer f.close()
	must.OK(t, f.append([]byte("whole\n"), true))
	n := must.Get(f.f.WriteString("tor"))
	if !f.takeBack(n) || f.append([]byte("next\n"), false) != nil || string(must.Get(os.ReadFile(f.path))) != "whole\nnext\n" {
		t.Errorf("%q", must.Get(os.ReadFile(f.path)))
	}
}

func TestNoSecretIsDescribed(t *testing.T) {
	const secret = "hunter2hunter2hunter2hun" // its Base64 begins with aHVudGVy
	mirror := kmsg.NewPtrDescribeClusterRequest()
	_, _ = mirrorapi.Call(t.Context(), capture{mirror}, mirrorapi.Request{Mirror: "m", Start: &mirrorapi.Start{From: []string{"ann:" + secret + "@old:9092"}, Login: []byte(secret)}})
	requests := []kmsg.Request{
		mirror,
		&kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: "ann", Salt: []byte(secret), SaltedPassword: []byte(secret)}}},
		&kmsg.RenewDelegationTokenRequest{HMAC: []byte(secret)},
		&kmsg.ExpireDelegationTokenRequest{HMAC: []byte(secret)},
	}
	for _, name := range []string{
		"ssl.keystore.password", "listener.name.a.ssl.key.password", "listener.name.a.plain.sasl.jaas.config", "delegation.token.secret.key",
		"millrace.tier.url", "unknown.password", "password=" + secret,
	} {
		requests = append(requests,
			&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: name, Value: new(secret)}}}}},
			&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: new(secret)}}}}},
			&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{{Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: name, Value: new(secret)}}}}},
		)
	}
	trail, _ := newPlace(t).open()
	for _, req := range requests {
		if text := string(marshal(trail.describe(req).items)); strings.Contains(text, "hunter2") || strings.Contains(text, "aHVudGVy") {
			t.Errorf("%s: %s", kmsg.NameForKey(req.Key()), text)
		}
	}
	status := kmsg.NewPtrDescribeClusterRequest()
	_, _ = mirrorapi.Call(t.Context(), capture{status}, mirrorapi.Request{Status: &mirrorapi.Inquiry{}})
	if r := trail.describe(status); r != nil {
		t.Errorf("the status of mirrors is a change: %+v", r.items)
	}
}

// capture is a kmsg.Requestor that keeps a copy of a DescribeCluster request.
type capture struct{ into *kmsg.DescribeClusterRequest }

func (c capture) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	*c.into = *req.(*kmsg.DescribeClusterRequest)
	return req.ResponseKind(), nil
}

func TestEachItemGetsItsOwnResult(t *testing.T) {
	trail, _ := newPlace(t).open()
	r := trail.describe(&kmsg.DeleteGroupsRequest{Groups: []string{"ok", "busy", "slow", "secret", "ok", "unanswered"}})
	r.Settle(&kmsg.DeleteGroupsResponse{Groups: []kmsg.DeleteGroupsResponseGroup{
		{Group: "secret", ErrorCode: 30}, {Group: "slow", ErrorCode: 7}, {Group: "busy", ErrorCode: 68}, {Group: "ok"},
	}})
	var got []Result
	for _, item := range r.items {
		got = append(got, item.Result)
	}
	if !slices.Equal(got, []Result{OK, Failed, Unknown, Denied, OK, Unknown}) || r.items[1].Error != "NON_EMPTY_GROUP" {
		t.Errorf("%+v", r.items)
	}
	quota := trail.describe(&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: "k", Value: math.NaN()}}}}})
	if detail := string(quota.items[0].Detail); detail != `{"set":{"k":"NaN"}}` {
		t.Errorf("a quota that is no number: %s", detail)
	}
}
