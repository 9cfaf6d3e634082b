package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"millrace/tools/test/chaos/history"
	"millrace/tools/test/chaos/load"
)

// listsTopic has the lists, one in each partition. Only transactions append to them.
var listsTopic = topic{name: "lists", configs: map[string]string{"min.insync.replicas": "2"}}

// transactionsTopic has the state of the transaction coordinators. It is compacted.
const transactionsTopic = "__transaction_state"

const (
	appenders   = 3
	listReaders = 2
)

// lists has the clients that append to lists, and those that read them. There are none if the nodes' first version does
// not support transactions.
type lists struct {
	target    *load.Target // nil if there are none
	appenders []*load.Appender
	readers   []*load.ListReader
}

// addLists creates the clients.
func (t *test) addLists(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, inSyncTimeout)
	defer cancel()
	missing := false
	err := persist(ctx, func() error {
		err := t.admin.FindTxnCoordinators(ctx, "any").Error() // the first request creates the topic
		missing = errors.Is(err, kerr.UnsupportedVersion)
		if missing {
			return nil
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("coordinator of transactions: %w", err)
	}
	if missing {
		t.o.log.Warn("SKIPPED: transactions: the nodes' first version has none")
		return nil
	}
	t.lists.target = &load.Target{Seeds: t.cluster.Seeds(), Topics: []string{listsTopic.name}, Partitions: int32(t.o.partitions), Recorder: t.recorder}
	for i := range appenders {
		t.lists.appenders = append(t.lists.appenders, load.NewAppender(t.lists.target, i, t.o.seed))
	}
	for i := range listReaders {
		r, err := load.NewListReader(t.lists.target, i)
		if err != nil {
			return err
		}
		t.lists.readers = append(t.lists.readers, r)
	}
	return nil
}

// behind describes the readers that have not reached the ends of the lists. If none can reach an end, there is an open
// transaction before it that no coordinator ends.
func (l *lists) behind(ends map[history.Where]int64) (behind []string) {
	for i, r := range l.readers {
		l.target.Everywhere(func(w history.Where) {
			if at := r.Position(w); at < ends[w] {
				behind = append(behind, fmt.Sprintf("reader %d of lists has read %v up to %d, the end is %d", i, w, at, ends[w]))
			}
		})
	}
	return behind
}
