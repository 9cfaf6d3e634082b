package quota

import (
	"errors"
	"fmt"
	"math"
	"slices"
)

// Kind is what a quota limits.
type Kind uint8

// The kinds of quotas. Connections applies to ips, the others apply to users and client ids.
const (
	Produce     Kind = iota // bytes a second of Produce requests
	Fetch                   // bytes a second of responses to Fetch and ShareFetch
	RequestTime             // percent of one thread's time
	Mutations               // partitions created and deleted a second
	Connections             // new connections a second
	kindCount
	clientKinds = Connections
)

// Kinds lists all kinds.
var Kinds = [...]Kind{Produce, Fetch, RequestTime, Mutations, Connections}

var (
	kindKeys  = [kindCount]string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate"}
	kindNames = [kindCount]string{"produce", "fetch", "request", "controller_mutation", "connection"}
)

// Key returns Kafka's name of the quota.
func (k Kind) Key() string { return kindKeys[k] }

func (k Kind) String() string { return kindNames[k] }

// KindOf returns the kind of an entity's quota with this name in Kafka.
func (e Entity) KindOf(key string) (Kind, bool) {
	k := Kind(slices.Index(kindKeys[:], key))
	if k >= kindCount || (k == Connections) != e.IP.Said() {
		return 0, false
	}
	return k, true
}

// Check returns Kafka's errors for values that Kafka refuses.
func (k Kind) Check(value float64) error {
	most, unit := math.MaxFloat64, "DOUBLE"
	switch k {
	case Produce, Fetch:
		most, unit = math.MaxInt64, "LONG"
	case Connections:
		most, unit = math.MaxInt32, "INT"
	}
	switch {
	case !(value > 0):
		//lint:ignore ST1005 Kafka's words
		return fmt.Errorf("Quota %s must be greater than 0", k.Key())
	case value > most:
		//lint:ignore ST1005 Kafka's words
		return fmt.Errorf("Proposed value for %s is too large for a %s.", k.Key(), unit)
	case unit != "DOUBLE" && math.Mod(value, 1) > 1e-6:
		return errors.New(k.Key() + " cannot be a fractional value.")
	default:
		return nil
	}
}
