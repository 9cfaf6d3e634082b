package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// movesTimeout is the time limit for the moves that run when the faults end. They copy at the throttle's floor.
const movesTimeout = 3 * time.Minute

// startBalancing makes the controller repair and balance after seconds, so that moves are running during most faults.
func (t *test) startBalancing(ctx context.Context) error {
	return t.setBrokerConfigs(ctx, map[string]string{
		"millrace.balance.mode": "full", "millrace.balance.delay.ms": "300", "millrace.balance.repair.ms": "3000",
	})
}

// endBalancing lets the running moves end and no other begin, so that the replicas can be compared.
func (t *test) endBalancing(ctx context.Context) error {
	if err := t.setBrokerConfigs(ctx, map[string]string{"millrace.balance.mode": "off"}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, movesTimeout)
	defer cancel()
	err := persist(ctx, func() error {
		topics, err := t.admin.ListTopicsWithInternal(ctx)
		if err != nil {
			return err
		}
		moving, err := t.admin.ListPartitionReassignments(ctx, topics.TopicsSet())
		if left := moving.Sorted(); err == nil && len(left) > 0 {
			return fmt.Errorf("%d partitions, such as %+v", len(left), left[0])
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("moves have not ended after %v: %w", movesTimeout, err)
	}
	return t.countMoves()
}

// countMoves fails if the controller has moved nothing, because such a run proves nothing about moves.
func (t *test) countMoves() error {
	logs, err := filepath.Glob(filepath.Join(t.dir, "node-*.log"))
	if err != nil {
		return err
	}
	var repairs, balances int
	for _, path := range logs {
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		repairs += bytes.Count(text, []byte(`msg="moving replicas" reason=repair`))
		balances += bytes.Count(text, []byte(`msg="moving replicas" reason=balance`))
	}
	if repairs+balances == 0 {
		return errors.New("the controller has moved no replica")
	}
	t.o.log.Info("rounds of moves", "repair", repairs, "balance", balances)
	return nil
}

func (t *test) setBrokerConfigs(ctx context.Context, values map[string]string) error {
	var settings []kadm.AlterConfig
	for name, value := range values {
		settings = append(settings, kadm.AlterConfig{Name: name, Value: &value})
	}
	ctx, cancel := context.WithTimeout(ctx, inSyncTimeout)
	defer cancel()
	err := persist(ctx, func() error {
		responses, err := t.admin.AlterBrokerConfigs(ctx, settings)
		if err != nil {
			return err
		}
		return responses[0].Err
	})
	if err != nil {
		return fmt.Errorf("set %v: %w", values, err)
	}
	return nil
}
