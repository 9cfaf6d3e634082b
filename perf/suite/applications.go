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
func runTransactions(ctx context.Context, s *suite, srv *server, w *workload, r *result) error {
	rep, err := s.runTrial(ctx, s.trialOf(srv, w, r, "bench"))
	if err != nil {
		return err
	}
	stored, err := allRecords(ctx, srv)
	if err != nil {
		return err
	}
	r.set("tx_rate", float64(rep.Latency.Samples)/rep.Seconds)
	perTx := r.get("rate") / r.get("tx_rate")
	r.set("flush_per_tx", r.get("flush_rate")/r.get("tx_rate"))
	r.set("log_per_tx", float64(stored-rep.Acked)/float64(rep.Acked)*perTx)
	return nil
}

// runShares measures a share group that reads a backlog. Each batch has one record, as in queues of jobs.
func runShares(ctx context.Context, s *suite, srv *server, w *workload, r *result) error {
	fill := *w
	fill.args = raw(16, 16)
	if err := s.fill(ctx, srv, &fill, r); err != nil {
		return err
	}
	_, err := s.runTrial(ctx, s.trialOf(srv, w, r, "backlog"))
	return err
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
