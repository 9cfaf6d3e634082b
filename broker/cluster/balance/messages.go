package balance

import (
	"time"

	"millrace/engine/dirs"
	"millrace/raft/calls"
	"millrace/raft/controller/plan"
)

// callTimeout limits the wait for one response of a node, or for one command.
const callTimeout = 3 * time.Second

// The calls of this package.
var (
	reportMethod     = calls.Method[reportRequest, reportPage]{Entry: calls.BalanceReport, Timeout: callTimeout, Large: true}
	placeMethod      = calls.Method[[]placement, bool]{Entry: calls.BalancePlace, Timeout: callTimeout}
	controllerMethod = calls.Method[controllerRequest, Answer]{Entry: calls.BalanceControl}
)

type reportRequest struct {
	From dirs.Key // the first replica of the page
	// FromPlanner: the controller asks for a round, and Following is this node's part of plan.Round.Following.
	FromPlanner bool
	Following   int64
}

type reportPage struct {
	Report plan.Report
	More   bool // the next page begins at Next
	Next   dirs.Key
}

// placement names the directory for a replica that a node has, or is about to get.
type placement struct {
	Key         dirs.Key
	Topic, Dir  string
	Has, Urgent bool
}

// controllerRequest asks for the state, with at most Moves of the running moves, or for a balance or its dry run.
type controllerRequest struct {
	Moves           int
	Balance, DryRun bool
	// Review asks first for the cancellations that the metadata with this index calls for, and Stop also for the end of a balance.
	Review uint64
	Stop   bool
}

// Answer is the controller's response.
type Answer struct {
	// State is nil for a dry run.
	State    *plan.State
	Forecast *plan.Forecast
	// Stop is nil unless a review was asked for.
	Stop *Stop
}
