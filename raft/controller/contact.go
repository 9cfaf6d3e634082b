package controller

import (
	"time"

	"millrace/internal/disabledrules"
)

// Standing is what a broker knows about its place in the cluster.
type Standing int32

const (
	// InTouch means that the broker has a lease, or has no sign yet that the cluster goes on without it.
	InTouch Standing = iota
	// CutOff means that the broker has no lease and hears no majority of the voters. Either they have fenced it, or they
	// are down and the cluster has no quorum. The broker cannot tell which.
	CutOff
	// Replaced means that a voter has reported a fencing that the broker's own metadata lacks.
	Replaced
)

const (
	// cutOffMargin is added to the length of a lease to get the silence after which a voter counts as unreachable. A
	// controller that exists has fenced the broker by then.
	cutOffMargin = time.Second
	// deafLeases is the number of leases for which a broker's metadata may stand still behind the controller's.
	deafLeases = 4
)

// Contact derives a broker's Standing from the answers to its heartbeats. Times are readings of the clock of its Lease.
// It must be used by one goroutine at a time.
type Contact struct {
	lease    time.Duration
	patience time.Duration // SessionOptions.Patience
	began    time.Duration
	heard    map[uint64]time.Duration // time of each voter's last answer, by raft replica id
	fencedAt uint64                   // highest index of an image in which a voter had the broker fenced

	// The broker's metadata has been at index stuckAt, and behind the controller's, from stuckSince to stuckUntil.
	stuck                  bool
	stuckAt                uint64
	stuckSince, stuckUntil time.Duration
}

// NewContact returns the Contact of a broker that begins its heartbeats at now. lease is the length of its lease.
func NewContact(lease, now time.Duration) *Contact {
	return &Contact{lease: lease, began: now, heard: map[uint64]time.Duration{}}
}

// Heard records a voter's answer. index is that of the broker's own metadata.
func (c *Contact) Heard(now time.Duration, voter uint64, a Answer, index uint64) {
	c.heard[voter] = now
	if a.Fenced {
		c.fencedAt = max(c.fencedAt, a.Index)
	}
	if !a.Controller {
		return
	}
	if !c.stuck || index != c.stuckAt || now-c.stuckUntil > c.lease { // a gap may be a pause of this process
		c.stuckAt, c.stuckSince = index, now
	}
	c.stuck, c.stuckUntil = index < a.Index, now
}

// Standing returns the standing of a broker without a lease whose metadata is at index.
func (c *Contact) Standing(now time.Duration, voters []uint64, index uint64) Standing {
	if c.fencedAt > index {
		return Replaced
	}
	silent := 0
	for _, id := range voters {
		if now-max(c.heard[id], c.began) > max(c.lease+cutOffMargin, c.patience) {
			silent++
		}
	}
	if 2*silent > len(voters) {
		return CutOff
	}
	return InTouch
}

// Deaf reports that the controller answers heartbeats, but its changes of the metadata do not arrive: a firewall admits
// connections in one direction only, or large packets are lost. The broker would never take the roles that it is given, so
// it must ask to be fenced. index is that of its metadata.
func (c *Contact) Deaf(index uint64) bool {
	return c.stuck && index == c.stuckAt && c.stuckUntil-c.stuckSince > deafLeases*c.lease && !disabledrules.LeadWithOldMetadata
}
