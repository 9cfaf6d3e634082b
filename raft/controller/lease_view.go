package controller

import "time"

// leaseView is the lease as of one moment, for checks that take no lock and make no system call. It is immutable.
//
// The lease counts on CLOCK_BOOTTIME, which Go can read only with a system call. time.Now reads two other clocks without
// one. Linux adds the length of a sleep to CLOCK_REALTIME and CLOCK_BOOTTIME in one step, and not to CLOCK_MONOTONIC
// (__timekeeping_inject_sleeptime); NTP slews all three alike. So while the two clocks of time.Now have advanced by the same
// time, the machine has not slept, nobody has set the clock, and CLOCK_BOOTTIME has advanced by that time too.
//
// Invariant: a view confirms only what Lease would confirm, and never refuses: in every other case the caller asks the
// Lease with CLOCK_BOOTTIME. To hide a sleep, somebody would have to set the clock back by its length, to within
// clockSlack, before the next view is taken, which is a heartbeat later at most.
type leaseView struct {
	at             moment
	valid, unclean time.Duration // for how long after at Lease.Valid and Lease.ValidUnclean hold
}

// clockSlack is by how much the two clocks of a moment may seem to disagree, because they are read one after the other.
const clockSlack = 100 * time.Microsecond

// moment is a reading of the two clocks that need no system call.
type moment struct {
	wall  time.Duration // CLOCK_REALTIME
	awake time.Duration // CLOCK_MONOTONIC
}

var processStart = time.Now() // only the origin of moment.awake

func thisMoment() moment {
	now := time.Now() // code that decides gets the moment as an argument
	return moment{wall: time.Duration(now.UnixNano()), awake: now.Sub(processStart)}
}

// view returns the lease as of at. now must have been read after at, so that the view ends no later than the lease.
func (l *Lease) view(at moment, now time.Duration) *leaseView {
	if l.until == 0 {
		return nil
	}
	return &leaseView{at: at, valid: l.until - now, unclean: l.uncleanUntil(uncleanAfter) - now}
}

// within reports whether it is certain that less than d has passed between the view and now.
func (v *leaseView) within(d time.Duration, now moment) bool {
	wall, awake := now.wall-v.at.wall, now.awake-v.at.awake
	return (wall-awake).Abs() <= clockSlack && awake+clockSlack < d
}
