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
	row := func(id, title string, run runner, args ...string) {
		rows = append(rows, &workload{id: id, title: title, args: args, size: recordSmall, systems: []string{sysD2}, light: true, run: run})
	}
	const offsets = "; each also commits what was consumed"
	for _, n := range []int{1, 16, 128} {
		id, title, producers := "T"+strconv.Itoa(n), "transactional producers, each with one transaction of a record after another: "+strconv.Itoa(n), strconv.Itoa(n)
		row(id, title, runTransactions, "-c", producers)
		if n == 1 {
			row(id+"-100", "one transactional producer, transactions of 100 records over two partitions", runTransactions, "-c", producers, "-records", "100")
		}
		row(id+"-offsets", title+offsets, runTransactions, "-c", producers, "-offsets")
	}
	row("G16", "a share group: 16 consumers that take and accept one record after another of a backlog", runShares, "-c", "16", "-t", "backlog")
	return rows
}

// runTransactions measures transactional producers. It also counts all records that the transactions leave in logs.
func runTransactions(ctx context.Context, s *suite, srv *server, w *workload, r *result) error {
	acked, err := s.runClients(ctx, srv, w, r, "transactions")
	if err != nil {
		return err
	}
	stored, err := allRecords(ctx, srv)
	if err != nil {
		return err
	}
	perTx := r.get("rate") / r.get("tx_rate")
	r.set("flush_per_tx", r.get("flush_rate")/r.get("tx_rate"))
	r.set("log_per_tx", float64(stored-acked)/float64(acked)*perTx)
	return nil
}

// runShares measures a share group that reads a backlog. Each batch has one record, as in queues of jobs.
func runShares(ctx context.Context, s *suite, srv *server, w *workload, r *result) error {
	fill := *w
	fill.args = raw(16, 16)
	if err := s.fill(ctx, srv, &fill, r); err != nil {
		return err
	}
	_, err := s.runClients(ctx, srv, w, r, "shares")
	delete(r.Figures, "tx_rate")
	return err
}

// runClients runs perf/clients and returns the number of acknowledged records.
func (s *suite) runClients(ctx context.Context, srv *server, w *workload, r *result, mode string) (acked int64, err error) {
	profile := s.profileName(w, srv.system)
	args := append([]string{mode, "-b", srv.addr, "-s", strconv.Itoa(w.size), "-w", s.beforeWindow(profile).String(), "-d", s.task.window.String()}, w.args...)
	rep, o, err := s.observe(ctx, srv, s.bin("clients"), profile, args...)
	if rep == nil {
		return 0, err
	}
	r.book(w, srv, rep, o)
	r.set("tx_rate", float64(rep.Latency.Samples)/rep.Seconds)
	return rep.Acked, err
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
