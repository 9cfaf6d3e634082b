package request

import (
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/broker/security/quota"
)

// Mutations applies the controller mutation quota to a request that creates or deletes partitions. Each broker counts by
// itself, so a client may use the full quota at every broker.
type Mutations struct {
	clock  *Clock
	payer  *quota.Client
	strict bool
	until  time.Duration
}

// Mutations returns the counter for a request. From version strictFrom on, requests above the quota get an error. Older
// ones only get a throttle time.
func (rc *Context) Mutations(strictFrom int16) *Mutations {
	return &Mutations{clock: rc.Clock, payer: rc.Payer, strict: rc.Version >= strictFrom}
}

// Take counts partitions that are about to be created or deleted. It returns an error if they must not be.
func (m *Mutations) Take(partitions int) error {
	now := m.clock.Elapsed()
	wait := m.payer.Mutate(partitions, m.strict, now)
	if wait == 0 {
		return nil
	}
	m.until = now + wait
	if !m.strict {
		return nil
	}
	return Errorf(errcode.ThrottlingQuotaExceeded, "The throttling quota has been exceeded.")
}

// ThrottleMillis returns the throttle time for the answer.
func (m *Mutations) ThrottleMillis() int32 {
	if m.until == 0 {
		return 0
	}
	return int32(max(m.until-m.clock.Elapsed(), 0).Milliseconds())
}
