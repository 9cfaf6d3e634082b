package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"millrace/broker/cluster/balance"
	"millrace/broker/cluster/membership"
	"millrace/raft/controller/plan"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/cluster"
)

// fakeAdmin is the admin address of a node. Every look at /cluster takes the next state; the last one stays.
type fakeAdmin struct {
	*httptest.Server
	mu       sync.Mutex
	states   []membership.ClusterStatus
	fails    int // looks that are answered with 503 first
	looks    int
	posts    []string // path and body
	refuse   string   // why a POST is refused
	moves    int
	balanced bool // the controller has begun all moves of a balance
}

func newFakeAdmin(t *testing.T, states ...membership.ClusterStatus) *fakeAdmin {
	t.Helper()
	f := &fakeAdmin{states: states}
	f.Server = httptest.NewServer(http.HandlerFunc(f.serve))
	t.Cleanup(f.Close)
	return f
}

func (f *fakeAdmin) serve(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	answer := func(code int, v any) {
		w.WriteHeader(code)
		_ = json.NewEncoder(w).Encode(v)
	}
	switch {
	case strings.HasSuffix(r.URL.Path, "/replicas"):
		answer(200, []balance.Replica{{Topic: "a"}, {Topic: "a"}, {Topic: "a"}})
	case strings.HasSuffix(r.URL.Path, "/moves") && f.balanced:
		answer(200, plan.State{Controller: 1})
	case r.Method == http.MethodGet && f.fails > 0:
		f.fails--
		answer(503, admin.ErrorAnswer{Error: "no quorum"})
	case r.Method == http.MethodGet:
		f.looks++
		answer(200, f.states[0])
		if len(f.states) > 1 {
			f.states = f.states[1:]
		}
	case r.Header.Get(admin.HeaderGuard) == "":
		answer(403, admin.ErrorAnswer{Error: "no guard"})
	case f.refuse != "":
		answer(409, admin.ErrorAnswer{Error: f.refuse})
	default:
		body, _ := io.ReadAll(r.Body)
		f.posts = append(f.posts, r.URL.Path+" "+string(body))
		if strings.HasSuffix(r.URL.Path, "/finalize") {
			answer(200, admin.FinalizeAnswer{Level: 3, Before: 2})
			return
		}
		if strings.HasSuffix(r.URL.Path, "/balance") {
			answer(200, admin.BalanceAnswer{Moves: f.moves, Controller: 1})
			f.moves, f.balanced = 0, f.balanced || f.moves > 0
			return
		}
		w.WriteHeader(204)
	}
}

// try runs one cluster command.
func (f *fakeAdmin) try(ctx context.Context, args ...string) (stdout, stderr string, err error) {
	var out, errs bytes.Buffer
	root := newRootCommand()
	root.SetArgs(append(append([]string{"cluster"}, args...), "--admin-addr", f.Listener.Addr().String()))
	root.SetOut(&out)
	root.SetErr(&errs)
	err = root.ExecuteContext(ctx)
	return out.String(), errs.String(), err
}

// three is a cluster of three voters and a fourth node that follows.
func three() membership.ClusterStatus {
	s := membership.ClusterStatus{ClusterID: "kitten", AnsweredBy: 1, Controller: 2, ControllerEpoch: 9, Level: 2, LevelPossible: 2, Partitions: membership.PartitionSummary{Total: 12}}
	for id := int32(1); id <= 4; id++ {
		s.Nodes = append(s.Nodes, membership.NodeStatus{
			ID: id, Address: fmt.Sprintf("localhost:%d", 9091+id), ClusterAddr: fmt.Sprintf("localhost:%d", 9191+id), State: membership.NodeLive,
			Voter: id < 4, ReplicaID: uint64(id) + 1, Reachable: true, MetadataIndex: 77, MaxLevel: 2, Leads: 3, Replicas: 9, InSync: 9, Heard: 120,
		})
	}
	return s
}

// but is a state with one node changed.
func but(s membership.ClusterStatus, id int32, change func(n *membership.NodeStatus)) membership.ClusterStatus {
	s.Nodes = slices.Clone(s.Nodes)
	for i := range s.Nodes {
		if s.Nodes[i].ID == id {
			change(&s.Nodes[i])
		}
	}
	return s
}

func TestClusterStatusShowsNodesAndTroubles(t *testing.T) {
	well := newFakeAdmin(t, three())
	out, _, err := well.try(t.Context(), "status", "--check")
	if err != nil || !strings.Contains(out, "cluster kitten, level 2, controller: node 2 (epoch 9)") || !strings.Contains(out, "1*") || strings.Contains(out, "!") {
		t.Errorf("%v\n%s", err, out)
	}
	for _, want := range []string{"voter", "follows", "localhost:9093", "localhost:9193", "100ms"} {
		if !strings.Contains(out, want) {
			t.Errorf("no %s in\n%s", want, out)
		}
	}
	out, _, err = well.try(t.Context(), "status", "--json")
	var s membership.ClusterStatus
	if err != nil || json.Unmarshal([]byte(out), &s) != nil || len(s.Nodes) != 4 {
		t.Errorf("%v\n%s", err, out)
	}
	sick := but(three(), 3, func(n *membership.NodeStatus) { n.State, n.Reachable, n.Heard = membership.NodeFenced, false, -1 })
	sick.Nodes = append(sick.Nodes, membership.NodeStatus{ID: 5, State: membership.NodeFenced, Heard: -1})
	sick.Partitions.UnderReplicated, sick.LevelPossible = 9, 3
	f := newFakeAdmin(t, sick)
	if out, _, err = f.try(t.Context(), "status"); err != nil {
		t.Error(err)
	}
	for _, want := range []string{"! node 3 is down: 2 of 3 voters can be reached; the metadata needs 2", "unreachable", "removed", "! 9 partition(s)", "millrace cluster finalize"} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	if _, _, err = f.try(t.Context(), "status", "--check"); err == nil || !strings.Contains(err.Error(), "not well: node 3 is down") {
		t.Errorf("--check: %v", err)
	}
	// One that has no vote and holds nothing is missed by nobody else, while the next one is stopped for an upgrade.
	f = newFakeAdmin(t, but(three(), 4, func(n *membership.NodeStatus) { n.State, n.Reachable = membership.NodeStopped, false }))
	if _, _, err = f.try(t.Context(), "status", "--check"); err == nil || !strings.Contains(err.Error(), "node 4 is down") {
		t.Errorf("--check with a stopped node: %v", err)
	}
}

func TestClusterStatusNamesOpenNodes(t *testing.T) {
	f := newFakeAdmin(t, but(three(), 2, func(n *membership.NodeStatus) { n.Open = []string{"0.0.0.0:9092", "cluster port 0.0.0.0:9192"} }))
	out, _, err := f.try(t.Context(), "status", "--check") // which is about what has broken
	if err != nil || strings.Count(out, "is open") != 1 || !strings.Contains(out, "node 2 is open: whoever reaches 0.0.0.0:9092 or cluster port 0.0.0.0:9192") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestClusterAddPromotesOrSaysHowToStartTheNode(t *testing.T) {
	f := newFakeAdmin(t, three())
	out, errs, err := f.try(t.Context(), "add", "4")
	if err != nil || !slices.Equal(f.posts, []string{`/cluster/promote {"node":4}`}) || !strings.Contains(out, "node 4 votes now, one of 4") || !strings.Contains(errs, "of 4 voters, only 1 may fail") {
		t.Errorf("%v, %v\n%s%s", err, f.posts, out, errs)
	}
	f.posts = nil
	if out, _, err = f.try(t.Context(), "add", "2"); err != nil || !strings.Contains(out, "already") {
		t.Errorf("a voter: %v %s", err, out)
	}
	if _, _, err = f.try(t.Context(), "add", "7"); err == nil || !strings.Contains(err.Error(), `--node-id 7 raft-cluster --raft-addr HOST:PORT --peers "1@localhost:9192,2@localhost:9193,3@localhost:9194,4@localhost:9195" --join`) {
		t.Errorf("an unknown node: %v", err)
	}
	full := three()
	for id := int32(5); id <= 6; id++ {
		full.Nodes = append(full.Nodes, membership.NodeStatus{ID: id, Voter: true})
	}
	if _, _, err = newFakeAdmin(t, full).try(t.Context(), "add", "4"); err == nil || !strings.Contains(err.Error(), "5 nodes vote already") {
		t.Errorf("a sixth voter: %v", err)
	}
	if len(f.posts) != 0 {
		t.Errorf("posted %v", f.posts)
	}
	f.refuse = "raft: not caught up: at 3 of 70"
	if _, _, err = f.try(t.Context(), "add", "4"); err == nil || !strings.Contains(err.Error(), "at 3 of 70") {
		t.Errorf("refused: %v", err)
	}
}

func TestClusterDrainWaitsForLeadershipsThenReplicas(t *testing.T) {
	draining := func(leads, replicas int) membership.ClusterStatus {
		return but(three(), 3, func(n *membership.NodeStatus) { n.Draining, n.Leads, n.Replicas = true, leads, replicas })
	}
	f := newFakeAdmin(t, draining(3, 9), draining(3, 9), draining(0, 9), draining(0, 4), draining(0, 0))
	f.fails = 1 // a controller that changes meanwhile is no reason to give up
	out, errs, err := f.try(t.Context(), "drain", "3", "--interval", "0.001")
	if err != nil || !strings.Contains(out, "node 3 holds nothing any more") || !slices.Equal(f.posts, []string{`/cluster/drain {"node":3,"undo":false}`}) {
		t.Errorf("%v, %v\n%s", err, f.posts, out)
	}
	want := "node 3 leads 3 partition(s), holds 9 replica(s)\nnode 3 leads 0 partition(s), holds 9 replica(s)\nnode 3 leads 0 partition(s), holds 4 replica(s)\nnode 3 leads 0 partition(s), holds 0 replica(s)\n"
	if errs != want {
		t.Errorf("progress:\n%s", errs)
	}
	f = newFakeAdmin(t, draining(3, 9))
	if out, _, err = f.try(t.Context(), "drain", "3", "--no-wait", "--json"); err != nil || f.looks != 0 || !strings.Contains(out, `"pending": true`) {
		t.Errorf("--no-wait: %v, %d looks\n%s", err, f.looks, out)
	}
	if _, _, err = f.try(t.Context(), "drain", "3", "--undo"); err != nil || f.looks != 0 || f.posts[1] != `/cluster/drain {"node":3,"undo":true}` {
		t.Errorf("--undo: %v, %v", err, f.posts)
	}
	if _, _, err = newFakeAdmin(t, three()).try(t.Context(), "drain", "3"); err == nil || !strings.Contains(err.Error(), "was cancelled") {
		t.Errorf("a drain that somebody else took back: %v", err)
	}
}

func TestADrainThatGoesNowhereIsHintedAtAndCanBeLeft(t *testing.T) {
	stuck := but(three(), 3, func(n *membership.NodeStatus) { n.Draining = true })
	f := newFakeAdmin(t, stuck)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	// It is left once it has been looked at for long enough, however fast that goes.
	f.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		f.serve(w, r)
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.looks > cluster.StuckAfter+5 {
			cancel()
		}
	})
	_, errs, err := f.try(ctx, "drain", "3", "--interval", "0.001")
	if err == nil || !strings.Contains(err.Error(), "goes on") || strings.Count(errs, "replication factor") != 1 || !strings.Contains(errs, "throttle") {
		t.Errorf("%v\n%s", err, errs)
	}
}

func TestClusterRemoveSaysWhatIsLeftToDo(t *testing.T) {
	f := newFakeAdmin(t, three())
	if _, _, err := f.try(t.Context(), "remove", "3"); err == nil || !strings.Contains(err.Error(), "still holds 9 replica(s) and leads 3: millrace cluster drain 3") {
		t.Errorf("a node that holds replicas: %v", err)
	}
	if _, _, err := f.try(t.Context(), "remove", "9"); err == nil || !strings.Contains(err.Error(), "unknown") {
		t.Errorf("an unknown node: %v", err)
	}
	idle := newFakeAdmin(t, but(three(), 3, func(n *membership.NodeStatus) { n.Leads, n.Replicas, n.InSync = 0, 0, 0 }))
	if _, _, err := idle.try(t.Context(), "remove", "3"); err == nil || !strings.Contains(err.Error(), "drain 3 first") {
		t.Errorf("a live node that is not drained: %v", err)
	}
	if len(f.posts)+len(idle.posts) != 0 {
		t.Errorf("posted %v %v", f.posts, idle.posts)
	}
	if out, _, err := f.try(t.Context(), "remove", "3", "--force"); err != nil || f.posts[0] != `/cluster/remove {"node":3,"force":true}` || !strings.Contains(out, "run millrace cluster remove 3 again") {
		t.Errorf("--force: %v, %v\n%s", err, f.posts, out)
	}
	for _, change := range []func(n *membership.NodeStatus){
		func(n *membership.NodeStatus) { n.Leads, n.Replicas, n.Draining = 0, 0, true },
		func(n *membership.NodeStatus) {
			n.Leads, n.Replicas, n.State, n.Reachable = 0, 0, membership.NodeFenced, false
		},
	} {
		f := newFakeAdmin(t, but(three(), 3, change))
		out, errs, err := f.try(t.Context(), "remove", "3")
		if err != nil || f.posts[0] != `/cluster/remove {"node":3,"force":false}` || !strings.Contains(out, "node 3 is out") || !strings.Contains(errs, "of 2 voters, none may fail, and one more voter would raise that: millrace cluster add 4") {
			t.Errorf("%v, %v: %s%s", err, f.posts, out, errs)
		}
	}
}

func TestClusterRemoveGoesToAnotherNodeOfTheSameCluster(t *testing.T) {
	at := func(node int32, cluster string) *fakeAdmin {
		s := but(three(), 1, func(n *membership.NodeStatus) { n.Leads, n.Replicas, n.Draining = 0, 0, true })
		s.AnsweredBy, s.ClusterID = node, cluster
		return newFakeAdmin(t, s)
	}
	own, foreign, other := at(1, "a"), at(2, "b"), at(2, "a")
	_, _, err := other.try(t.Context(), "remove", "1", "--admin-addr", own.Listener.Addr().String()+","+foreign.Listener.Addr().String())
	if err != nil || len(own.posts)+len(foreign.posts) != 0 || len(other.posts) != 1 {
		t.Errorf("%v; the node itself got %v, the other cluster %v, and the other node %v", err, own.posts, foreign.posts, other.posts)
	}
}

func TestClusterBalanceAndSetRFWaitForTheMoves(t *testing.T) {
	moving := func(n int) membership.ClusterStatus {
		s := three()
		s.Partitions.Moving = n
		return s
	}
	f := newFakeAdmin(t, moving(2), moving(1), moving(0))
	f.moves = 2
	out, errs, err := f.try(t.Context(), "balance", "--interval", "0.001")
	if err != nil || !strings.Contains(out, "2 move(s): done") || errs != "0 partition(s) moving\n2 partition(s) moving\n1 partition(s) moving\n0 partition(s) moving\n" {
		t.Errorf("%v\n%s%s", err, out, errs)
	}
	handing := moving(0)
	handing.Partitions.LeadersToMove = 3
	f = newFakeAdmin(t, moving(1), handing, moving(0))
	f.moves = 1
	_, errs, err = f.try(t.Context(), "balance", "--interval", "0.001")
	if err != nil || !strings.Contains(errs, "3 leadership(s) to hand over\n0 partition(s) moving\n") ||
		strings.Count(errs, "up to 5 min") != 1 {
		t.Errorf("leaderships that are still to move: %v\n%s", err, errs)
	}
	f = newFakeAdmin(t, moving(5))
	if out, _, err = f.try(t.Context(), "balance"); err != nil || f.looks != 0 || !strings.Contains(out, "nothing to move") {
		t.Errorf("%v %s", err, out)
	}
	f = newFakeAdmin(t, moving(0), moving(12), moving(0))
	if _, _, err = f.try(t.Context(), "set-rf", "3", "a", "b", "--interval", "0.001"); err != nil || f.posts[0] != `/cluster/set-rf {"topics":["a","b"],"replication_factor":3}` {
		t.Errorf("%v, %v", err, f.posts)
	}
	if _, errs, err = f.try(t.Context(), "set-rf", "1", "--interval", "0.001"); err != nil || !strings.Contains(errs, "warning: one replica") {
		t.Errorf("set-rf 1: %v\n%s", err, errs)
	}
	for factor, warns := range map[string]bool{"2": true, "3": false} {
		if _, errs, err = f.try(t.Context(), "set-rf", factor, "a", "--no-wait"); err != nil || strings.Contains(errs, "Run millrace cluster verify a first") != warns {
			t.Errorf("set-rf %s: %v\n%s", factor, err, errs)
		}
	}
	if _, _, err = f.try(t.Context(), "set-rf", "5"); err == nil || !strings.Contains(err.Error(), "there are 4") {
		t.Errorf("more replicas than nodes: %v", err)
	}
	for _, bad := range [][]string{{"set-rf"}, {"set-rf", "three"}, {"set-rf", "0"}, {"drain", "x"}, {"add"}, {"balance", "now"}, {"finalize", "1", "2"}, {"finalize", "x"}, {"statu"}} {
		if _, _, err := f.try(t.Context(), bad...); !cli.IsUsage(err) {
			t.Errorf("%v: %v", bad, err)
		}
	}
}

func TestClusterFinalizeNeedsEveryNode(t *testing.T) {
	s := three()
	s.LevelPossible = 3
	f := newFakeAdmin(t, s)
	if out, _, err := f.try(t.Context(), "finalize"); err != nil || f.posts[0] != `/cluster/finalize {"level":3}` || !strings.Contains(out, "level 3 is in force, after 2") {
		t.Errorf("%v, %v", err, f.posts)
	}
	if _, _, err := f.try(t.Context(), "finalize", "4"); err == nil || !strings.Contains(err.Error(), "node 3 knows 2") {
		t.Errorf("a level that nobody knows: %v", err)
	}
	if out, _, err := f.try(t.Context(), "finalize", "2"); err != nil || !strings.Contains(out, "already") || len(f.posts) != 1 {
		t.Errorf("%v %s", err, out)
	}
	if out, _, err := newFakeAdmin(t, three()).try(t.Context(), "finalize"); err != nil || !strings.Contains(out, "already") {
		t.Errorf("nothing new: %v %s", err, out)
	}
}

func TestAnUpgradeThatIsNotThroughIsNotFinalized(t *testing.T) {
	half := but(three(), 1, func(n *membership.NodeStatus) { n.MaxLevel = 3 })
	half = but(half, 3, func(n *membership.NodeStatus) { n.State, n.MaxLevel = membership.NodeAbsent, 0 })
	f := newFakeAdmin(t, half)
	const left = "; node 2 knows 2; node 3 has never been started; node 4 knows 2"
	if out, _, err := f.try(t.Context(), "finalize"); err == nil || !strings.Contains(err.Error(), "upgrade the others first"+left) || len(f.posts) != 0 {
		t.Errorf("%v, posted %v\n%s", err, f.posts, out)
	}
	if out, _, err := f.try(t.Context(), "status"); err != nil || !strings.Contains(out, "level 3 can be put in force once every node knows it"+left) {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestTheFirstAdminAddressThatAnswersIsAsked(t *testing.T) {
	f := newFakeAdmin(t, three())
	dead := httptest.NewServer(nil)
	dead.Close()
	deadAddr := dead.Listener.Addr().String()
	run := func(addrs string) error {
		root := newRootCommand()
		root.SetArgs([]string{"cluster", "status", "--admin-addr", addrs})
		root.SetOut(io.Discard)
		return root.ExecuteContext(t.Context())
	}
	if err := run(deadAddr + ",http://" + f.Listener.Addr().String()); err != nil {
		t.Error(err)
	}
	if err := run(deadAddr); err == nil || !strings.Contains(err.Error(), deadAddr) || !strings.Contains(err.Error(), "nothing listens there") {
		t.Errorf("nobody: %v", err)
	}
	if err := run("off"); !cli.IsUsage(err) {
		t.Errorf("off: %v", err)
	}
	alone := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(404)
		_ = json.NewEncoder(w).Encode(admin.ErrorAnswer{Error: "this broker runs alone"})
	}))
	defer alone.Close()
	if err := run(alone.Listener.Addr().String()); err == nil || !strings.Contains(err.Error(), "runs alone") {
		t.Errorf("standalone: %v", err)
	}
}

func TestClusterStatusNamesPartitionsWithoutALeader(t *testing.T) {
	s := three()
	s.Partitions.Offline = 3
	s.Partitions.Leaderless = []membership.LeaderlessPartition{{Topic: "a", Partition: 0, Nodes: []int32{2, 3}}, {Topic: "b", Partition: 7, Nodes: []int32{2}}}
	out, _, err := newFakeAdmin(t, s).try(t.Context(), "status")
	if err != nil || !strings.Contains(out, "a:0 [2 3], b:7 [2] and 1 more") || !strings.Contains(out, "elect-leader a --unclean") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestClusterDrainShowsBytes(t *testing.T) {
	left := func(replicas int, bytes *int64) membership.ClusterStatus {
		s := but(three(), 3, func(n *membership.NodeStatus) { n.Draining, n.Leads, n.Replicas = true, 0, replicas })
		s.Partitions.BytesToCopy = bytes
		return s
	}
	f := newFakeAdmin(t, left(3, new(int64(4<<30))), left(2, new(int64(3<<30))), left(1, nil), left(0, new(int64(0))))
	_, said, err := f.try(t.Context(), "drain", "3", "--interval", "1ms")
	for _, want := range []string{"3 replica(s): 0 B of 4.0 GiB (0%)", "2 replica(s): 1.0 GiB of 4.0 GiB (25%)", "1 replica(s): 1.0 GiB of", "0 replica(s): 4.0 GiB of 4.0 GiB (100%)"} {
		if err != nil || !strings.Contains(said, want) {
			t.Errorf("%v; no %q in\n%s", err, want, said)
		}
	}
}
