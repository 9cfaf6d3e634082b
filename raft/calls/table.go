package calls

import "slices"

// Entry is a row of the table.
type Entry struct {
	Number            uint16
	Name              string
	Request, Response Encoding
}

// The calls between nodes. A new one takes the next number after the highest.
var (
	ReplicaStatus  = add(1, "ReplicaStatus", Empty, Binary)
	Join           = add(2, "Join", Empty, Binary)
	Retire         = add(3, "Retire", Binary, Binary)
	Heartbeat      = add(16, "Heartbeat", Binary, Binary)
	LogEnds        = add(32, "LogEnds", Binary, Binary)
	Coordinators   = add(33, "Coordinators", Binary, Binary)
	OpenAddresses  = add(34, "OpenAddresses", Empty, JSON)
	Protocols      = add(35, "Protocols", Empty, JSON)
	Health         = add(36, "Health", Empty, JSON)
	StopIntent     = add(40, "StopIntent", Empty, Binary)
	LogSizes       = add(47, "LogSizes", Binary, JSON)
	Counters       = add(56, "Counters", Gob, Gob)
	Offsets        = add(57, "Offsets", Gob, Gob)
	Timestamps     = add(58, "Timestamps", Gob, Gob)
	Groups         = add(59, "Groups", Gob, Gob)
	Group          = add(60, "Group", Gob, Gob)
	Mirror         = add(66, "Mirror", Gob, Gob)
	TierStatus     = add(81, "TierStatus", JSON, JSON)
	DeadLetters    = add(93, "DeadLetters", Binary, Binary)
	Producers      = add(96, "Producers", Gob, Gob)
	BalanceReport  = add(106, "BalanceReport", Gob, Gob)
	BalancePlace   = add(107, "BalancePlace", Gob, Gob)
	BalanceControl = add(108, "BalanceControl", Gob, Gob)
	Heal           = add(126, "Heal", Gob, Gob)
	CompareLogs    = add(127, "CompareLogs", Gob, Gob)
	Clients        = add(140, "Clients", Gob, Gob)
	HandOver       = add(141, "HandOver", Gob, Gob)
	Pace           = add(142, "Pace", Gob, Gob)
	StepBack       = add(143, "StepBack", Gob, Gob)
	Transactions   = add(144, "Transactions", Gob, Gob)
	EndWaits       = add(145, "EndWaits", Gob, Gob)
)

var table []Entry

func add(number uint16, name string, request, response Encoding) Entry {
	e := Entry{number, name, request, response}
	table = append(table, e)
	return e
}

// Table returns all calls, in the order of their numbers.
func Table() []Entry { return slices.Clone(table) }
