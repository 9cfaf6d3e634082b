package group

import "fmt"

// State is the state of a classic group. The names are Kafka's, as in the answers to DescribeGroups and ListGroups.
type State int8

// The states of a group. The package documentation shows the transitions.
const (
	Empty State = iota
	PreparingRebalance
	CompletingRebalance
	Stable
	Dead
	stateCount
)

var stateNames = [stateCount]string{"Empty", "PreparingRebalance", "CompletingRebalance", "Stable", "Dead"}

// String returns the state's name in answers.
func (s State) String() string {
	if s < 0 || s >= stateCount {
		return fmt.Sprintf("State(%d)", int8(s))
	}
	return stateNames[s]
}

// mayFollow has, for each state, the states that may precede it (ClassicGroupState.java).
var mayFollow = [stateCount][]State{
	Empty:               {PreparingRebalance},
	PreparingRebalance:  {Stable, CompletingRebalance, Empty},
	CompletingRebalance: {PreparingRebalance},
	Stable:              {CompletingRebalance},
	Dead:                {Stable, PreparingRebalance, CompletingRebalance, Empty, Dead},
}
