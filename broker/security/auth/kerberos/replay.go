package kerberos

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"time"
)

const (
	// The cache holds at most replaysMax authenticators, in about 40 MB, and replaysOfUserMax of one user, who therefore
	// cannot lock out the others. An authenticator stays for maxSkew.
	replaysMax       = 1_000_000
	replaysOfUserMax = 200_000

	// slotTime is the span of the clients' times that expire together.
	slotTime = 10 * time.Second
)

var errReplay = errors.New("the Kerberos authenticator has been used before: this is a replay")

// ReplayCache remembers authenticators until their time is no longer accepted. It compares their ciphertexts, which are
// random, and not their times, which parallel connections can share. Any goroutine may use it.
type ReplayCache struct {
	limit, userLimit int

	mu     sync.Mutex
	slots  map[int64]*replaySlot // by the first second of the slot
	byUser map[string]int        // sum over all slots
	total  int
}

// replaySlot has the authenticators whose times are in one span. A replay has the same time, so it is in the same slot.
type replaySlot struct {
	hashes map[[16]byte]struct{}
	byUser map[string]int
}

// NewReplayCache returns an empty cache.
func NewReplayCache() *ReplayCache {
	return &ReplayCache{limit: replaysMax, userLimit: replaysOfUserMax, slots: map[int64]*replaySlot{}, byUser: map[string]int{}}
}

// add remembers a verified authenticator with the client's time in it. It fails if the cache has it already, or is full.
func (c *ReplayCache) add(ciphertext []byte, user string, sent, now time.Time) error {
	sum := sha256.Sum256(ciphertext)
	hash, start := [16]byte(sum[:]), sent.Truncate(slotTime).Unix()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expire(now)
	slot := c.slots[start]
	if slot == nil {
		slot = &replaySlot{hashes: map[[16]byte]struct{}{}, byUser: map[string]int{}}
		c.slots[start] = slot
	}
	switch _, seen := slot.hashes[hash]; {
	case seen:
		return errReplay
	case c.byUser[user] >= c.userLimit:
		return fmt.Errorf("the replay cache is full for this user, who has authenticated %d times within five minutes", c.userLimit)
	case c.total >= c.limit:
		return fmt.Errorf("the replay cache is full: clients have authenticated %d times within five minutes", c.limit)
	}
	slot.hashes[hash] = struct{}{}
	slot.byUser[user]++
	c.byUser[user]++
	c.total++
	return nil
}

// expire drops the slots whose times are too old to be accepted. It keeps each for one more slotTime, because another
// worker may have read the clock earlier. The caller holds c.mu.
func (c *ReplayCache) expire(now time.Time) {
	oldest := now.Add(-maxSkew - 2*slotTime).Unix()
	for start, slot := range c.slots {
		if start >= oldest {
			continue
		}
		for user, n := range slot.byUser {
			if c.byUser[user] -= n; c.byUser[user] == 0 {
				delete(c.byUser, user)
			}
		}
		c.total -= len(slot.hashes)
		delete(c.slots, start)
	}
}
