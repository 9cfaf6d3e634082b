package fault

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"millrace/engine/disk"
	"millrace/internal/testkit/waltail"
)

// recoveryMax limits the wait for a healthy cluster before a WAL is damaged.
const recoveryMax = 15 * time.Second

// WAL is a fault that kills all nodes and damages the WAL of one: a bit flips in its last commit or in an earlier one, or the last
// commits are gone. It damages nothing unless all replicas were in sync just before, so that two intact copies remain. It is not safe
// for concurrent use.
type WAL struct {
	Flipped, Shortened int // the strikes that have changed a file
}

// Fault returns the fault.
func (w *WAL) Fault() Fault {
	return Fault{"kill all and damage a WAL", true, 0, time.Second, func(s *strike) error {
		ctx, cancel := context.WithTimeout(s.ctx, recoveryMax)
		defer cancel()
		healthy := s.awaitAllCopies(ctx) == nil
		if err := s.cluster.Kill(); err != nil {
			return err
		}
		if healthy {
			if err := w.damage(s); err != nil && !errors.Is(err, waltail.ErrNoBatch) {
				return err
			}
		}
		s.wait()
		return s.reviveAll()
	}}
}

func (w *WAL) damage(s *strike) error {
	v := s.cluster.Nodes[s.random.IntN(len(s.cluster.Nodes))].Volume
	shards, _ := filepath.Glob(filepath.Join(v.WAL(), "shard-*"))
	if len(shards) == 0 {
		return nil
	}
	tail, err := waltail.Open(disk.OS(), shards[s.random.IntN(len(shards))])
	if err != nil {
		return err
	}
	commits := 1 << s.random.IntN(9)
	switch s.random.IntN(3) {
	case 0:
		w.Flipped++
		return tail.Flip(0)
	case 1:
		w.Flipped++
		return tail.Flip(commits)
	default:
		w.Shortened++
		return tail.Lose(commits)
	}
}
