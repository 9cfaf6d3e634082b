package main

import (
	"context"
	"errors"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// applications returns the rows with transactions and share groups. Their load generator is perf/clients.
func applications() (rows []*workload) {
	row := func(id, title string, generator []string, run runner, args ...string) {
		rows = append(rows, &workload{id: id, title: title, generator: generator, args: args, size: recordSmall, systems: []string{sysD2}, light: true, run: run})
	}
	const offsets = "; each also commits what was consumed"
	for _, n := range []int{1, 16, 128} {
		id, title, producers := "T"+strconv.Itoa(n), "transactional producers, each with one transaction of a record after another: "+strconv.Itoa(n), strconv.Itoa(n)
		row(id, title, withTransactions, runTransactions, "-c", producers)
		if n == 1 {
			row(id+"-100", "one transactional producer, transactions of 100 records over two partitions",
				withTransactions, runTransactions, "-c", producers, "-records", "100")
		}
		row(id+"-offsets", title+offsets, withTransactions, runTransactions, "-c", producers, "-offsets")
	}
	row("G16", "a share group: 16 consumers that take and accept one record after another of a backlog", withShares, runShares, "-c", "16")
	return rows
}

// runTransactions measures transactional producers. It also counts all records that the transactions leave in logs.
func runTransactions(ctx context.Context, s *suite, t *trial) error {
	rep, err := s.runTrial(ctx, t)
	if err != nil {
		return err
	}
	stored, err := allRecords(ctx, t.srv)
	if err != nil {
		return err
	}
	t.result.set("tx_rate", float64(rep.Latency.Samples)/rep.Seconds)
	perTx := t.result.get("rate") / t.result.get("tx_rate")
	t.result.set("flush_per_tx", t.result.get("flush_rate")/t.result.get("tx_rate"))
	t.result.set("log_per_tx", float64(stored-rep.Acked)/float64(rep.Acked)*perTx)
	return nil
}

// runShares measures a share group that reads a backlog. Each batch has one record, as in queues of jobs.
func runShares(ctx context.Context, s *suite, t *trial) error {
	if err := s.fill(ctx, t, raw(16, 16)); err != nil {
		return err
	}
	return runProduce(ctx, s, t.on("backlog"))
}

// allRecords returns the number of records in all logs of a new broker, with internal topics.
func allRecords(ctx context.Context, srv *server) (n int64, err error) {
	client, err := kgo.NewClient(append(srv.seeds(), kgo.DisableClientMetrics())...)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	topics, err := admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return 0, err
	}
	ends, err := admin.ListEndOffsets(ctx, topics.Names()...)
	ends.Each(func(e kadm.ListedOffset) { n += e.Offset })
	return n, errors.Join(err, ends.Error())
}
