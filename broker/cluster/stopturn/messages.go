package stopturn

import "millrace/raft/calls"

// method asks a node for its intent. The response is one byte.
var method = calls.Method[calls.None, []byte]{Entry: calls.StopIntent, Timeout: callTimeout}

// intent is what a node is about to do. The values are sent between nodes.
type intent byte

const (
	staying intent = 0
	waiting intent = 1 // it was asked to stop and serves until its turn
	going   intent = 2
)
