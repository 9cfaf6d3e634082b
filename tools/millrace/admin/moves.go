package admin

import (
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"strconv"
	"time"

	"millrace/broker/cluster/balance"
	"millrace/raft/controller/plan"
)

// Mover is the part of a Cluster that shows and moves replicas. A standalone broker has it for its disks.
type Mover interface {
	// Balance has the controller even out the load, or only says what it would do.
	Balance(ctx context.Context, dryRun bool) (balance.Answer, error)
	StopBalance(ctx context.Context) (*balance.Stop, error)
	// State returns the disks and the running moves, of which it lists at most moves.
	State(ctx context.Context, moves int) (*plan.State, error)
	Replicas(ctx context.Context, f balance.Filter) ([]balance.Replica, error)
	// CheckDrain returns why the drain of a node, or of one of its directories, could not end.
	CheckDrain(ctx context.Context, node int32, dir string) error
	EmptyDisk(ctx context.Context, node int32, path string, on bool) error
	// Pause and Maintain last for a time from now, and end at once with 0.
	Pause(ctx context.Context, d time.Duration) (until time.Time, err error)
	Maintain(ctx context.Context, node int32, d time.Duration) (until time.Time, err error)
	// NodeID returns the node that answers.
	NodeID() int32
}

// Bodies of the requests about moves, and their answers.
type (
	// BalanceRequest is the body of /cluster/balance.
	BalanceRequest struct {
		DryRun bool `json:"dry_run,omitempty"`
	}
	// BalanceAnswer is the answer of /cluster/balance. Controller is the epoch of the controller that goes on until the load
	// is even. It is 0 after a dry run.
	BalanceAnswer struct {
		Moves      int            `json:"moves"`
		Plan       *plan.Forecast `json:"plan,omitempty"`
		Controller uint64         `json:"controller_epoch,omitempty"`
	}
	// EmptyRequest is the body of /cluster/empty-disk. Without a node it is for the one that answers.
	EmptyRequest struct {
		Node  *int32 `json:"node"`
		Path  string `json:"path"`
		Undo  bool   `json:"undo"`
		Force bool   `json:"force"`
	}
	// PauseRequest is the body of /cluster/pause, and with a node that of /cluster/maintenance. 0 seconds end either.
	PauseRequest struct {
		Node    *int32  `json:"node,omitempty"`
		Seconds float64 `json:"seconds"`
	}
	// PauseAnswer is the answer of /cluster/pause and /cluster/maintenance.
	PauseAnswer struct {
		Until time.Time `json:"until,omitzero"`
	}
)

// PauseMax bounds pauses and maintenance, so that a forgotten one ends.
const PauseMax = 30 * 24 * time.Hour

func (r *PauseRequest) duration() (time.Duration, error) {
	if r.Seconds < 0 || r.Seconds > PauseMax.Seconds() {
		return 0, badRequest{errors.New("the time must be at most 30 days, and not negative")}
	}
	return time.Duration(r.Seconds * float64(time.Second)), nil
}

// routeMoves adds the routes of a Mover.
func (s *Server) routeMoves(mux *http.ServeMux, post func(string, func(context.Context, Cluster, io.Reader) (any, error))) {
	mux.HandleFunc("GET /cluster/moves", s.clusterMoves)
	mux.HandleFunc("GET /cluster/replicas", s.clusterReplicas)
	post("balance", postBalance)
	post("stop-balance", postStopBalance)
	post("empty-disk", postEmptyDisk)
	post("pause", postPause)
	post("maintenance", postMaintenance)
}

func (s *Server) clusterMoves(w http.ResponseWriter, r *http.Request) {
	s.onCluster(func(ctx context.Context, c Cluster, _ io.Reader) (any, error) { return c.State(ctx, math.MaxInt32) })(w, r)
}

func (s *Server) clusterReplicas(w http.ResponseWriter, r *http.Request) {
	s.onCluster(func(ctx context.Context, c Cluster, _ io.Reader) (any, error) {
		query := r.URL.Query()
		f := balance.Filter{Topics: query["topic"], UnderReplicated: query.Get("under_replicated") == "true"}
		if query.Has("node") {
			id, err := strconv.ParseInt(query.Get("node"), 10, 32)
			if err != nil {
				return nil, badRequest{errors.New("node must be a number")}
			}
			f.Node = new(int32(id))
		}
		return c.Replicas(ctx, f)
	})(w, r)
}

func postBalance(ctx context.Context, c Cluster, body io.Reader) (any, error) {
	var r BalanceRequest
	if err := read(body, &r, nil); err != nil {
		return nil, err
	}
	a, err := c.Balance(ctx, r.DryRun)
	if err != nil {
		return nil, err
	}
	answer := BalanceAnswer{Moves: a.Forecast.Count, Plan: a.Forecast}
	if a.State != nil {
		answer.Controller = a.State.Controller
	}
	return answer, nil
}

func postStopBalance(ctx context.Context, c Cluster, body io.Reader) (any, error) {
	if err := read(body, &struct{}{}, nil); err != nil {
		return nil, err
	}
	return c.StopBalance(ctx)
}

func postEmptyDisk(ctx context.Context, c Cluster, body io.Reader) (any, error) {
	r := EmptyRequest{}
	if err := read(body, &r, nil); err != nil {
		return nil, err
	}
	if r.Path == "" {
		return nil, badRequest{errors.New(`body: say which directory: {"path": "/mnt/b/millrace"}`)}
	}
	if r.Node == nil {
		r.Node = new(c.NodeID())
	}
	if !r.Undo {
		if err := c.CheckDrain(ctx, *r.Node, r.Path); err != nil && (!r.Force || !errors.Is(err, balance.ErrEndless)) {
			return nil, err
		}
	}
	return NodeRequest{r.Node}, c.EmptyDisk(ctx, *r.Node, r.Path, !r.Undo)
}

func postPause(ctx context.Context, c Cluster, body io.Reader) (any, error) {
	var r PauseRequest
	if err := read(body, &r, nil); err != nil {
		return nil, err
	}
	if r.Node != nil {
		return nil, badRequest{errors.New("body: a pause is for all nodes")}
	}
	d, err := r.duration()
	if err != nil {
		return nil, err
	}
	until, err := c.Pause(ctx, d)
	return PauseAnswer{until}, err
}

func postMaintenance(ctx context.Context, c Cluster, body io.Reader) (any, error) {
	var r PauseRequest
	if err := read(body, &r, &r.Node); err != nil {
		return nil, err
	}
	d, err := r.duration()
	if err != nil {
		return nil, err
	}
	until, err := c.Maintain(ctx, *r.Node, d)
	return PauseAnswer{until}, err
}
