package calls

import "slices"

// Entry is a row of the table.
type Entry struct {
	Number            uint16
	Name              string
	Request, Response Encoding
	Since             string // the first release that has the call
}

// The calls between nodes. A new one takes the next number after the highest.
var (
	ReplicaStatus  = add(1, "ReplicaStatus", Empty, Binary, "0.1.0")
	Join           = add(2, "Join", Empty, Binary, "0.1.0")
	Retire         = add(3, "Retire", Binary, Binary, "0.5.0")
	Heartbeat      = add(16, "Heartbeat", Binary, Binary, "0.1.0")
	LogEnds        = add(32, "LogEnds", Binary, Binary, "0.1.0")
	Coordinators   = add(33, "Coordinators", Binary, Binary, "0.2.0")
	OpenAddresses  = add(34, "OpenAddresses", Empty, JSON, "0.2.0")
	Protocols      = add(35, "Protocols", Empty, JSON, "0.2.0")
	Health         = add(36, "Health", Empty, JSON, "0.3.0")
	StopIntent     = add(40, "StopIntent", Empty, Binary, "0.3.0")
	LogSizes       = add(47, "LogSizes", Binary, JSON, "0.3.0")
	Counters       = add(56, "Counters", Gob, Gob, "0.3.0")
	Offsets        = add(57, "Offsets", Gob, Gob, "0.3.0")
	Timestamps     = add(58, "Timestamps", Gob, Gob, "0.3.0")
	Groups         = add(59, "Groups", Gob, Gob, "0.3.0")
	Group          = add(60, "Group", Gob, Gob, "0.3.0")
	Mirror         = add(66, "Mirror", Gob, Gob, "0.3.0")
	TierStatus     = add(81, "TierStatus", JSON, JSON, "0.3.0")
	DeadLetters    = add(93, "DeadLetters", Binary, Binary, "0.4.0")
	Producers      = add(96, "Producers", Gob, Gob, "0.4.0")
	BalanceReport  = add(106, "BalanceReport", Gob, Gob, "0.4.0")
	BalancePlace   = add(107, "BalancePlace", Gob, Gob, "0.4.0")
	BalanceControl = add(108, "BalanceControl", Gob, Gob, "0.4.0")
	Heal           = add(126, "Heal", Gob, Gob, "0.5.0")
	CompareLogs    = add(127, "CompareLogs", Gob, Gob, "0.6.0")
	Clients        = add(140, "Clients", Gob, Gob, "0.7.0")
	HandOver       = add(141, "HandOver", Gob, Gob, "0.8.0")
	Pace           = add(142, "Pace", Gob, Gob, "0.8.0")
	StepBack       = add(143, "StepBack", Gob, Gob, "0.8.0")
)

var table []Entry

func add(number uint16, name string, request, response Encoding, since string) Entry {
	e := Entry{number, name, request, response, since}
	table = append(table, e)
	return e
}

// Table returns all calls, in the order of their numbers.
func Table() []Entry { return slices.Clone(table) }
