package main

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"millrace/tools/millrace/bench"
)

// The sections of the rows in which clients share a disk.
const (
	sectionOnDisk   = "Sharing the machine's disk"
	sectionOnVolume = "Sharing a cloud volume"
	sectionOnFar    = "Sharing a volume with a long latency"
)

// isSharing reports whether the rows of a section have a neighbour.
func isSharing(section string) bool {
	return section == sectionOnDisk || section == sectionOnVolume || section == sectionOnFar
}

// application is a small, steady load whose latency a row measures.
type application struct {
	command    []string // the load generator and its arguments
	partitions int      // of its topic; 0 if the load generator creates the topic
}

var (
	// smallProducer sends 300 requests of 1.7 kB a second on eight connections, and a consumer follows it.
	smallProducer = &application{partitions: 8, command: slices.Concat([]string{"millrace", "bench", "--explain=false"},
		raw(8, 5, "-m", "end-to-end", "--idempotent", "--batch-records", "4", "--request-partitions", "2", "--rate", "2400", "--drain", "60"))}
	offsetCommitter       = &application{partitions: 1, command: slices.Concat(withCommits, []string{"-c", "8", "-rate", "100"})}
	transactionalProducer = &application{command: slices.Concat(withTransactions, []string{"-c", "8", "-rate", "100"})}
	// rareCommitter commits as a consumer with Kafka's defaults does.
	rareCommitter = &application{partitions: 1, command: slices.Concat(withCommits, []string{"-rate", "0.2", "-w", "0"})}
)

// sharingCase describes a row that exists for the machine's disk and for the model volume.
type sharingCase struct {
	name, title string
	note        string
	app         *application // nil: only the neighbour's rate is measured
	neighbour   neighbour
	disk        setup // oneNode, withStore or threeNodes
	kafka       kafkaUse
	window      time.Duration // 0: the usual one
	slow        bool          // each trial prepares data
	far         bool          // it has a row on the volume with a long latency too
}

func sharingCases() []sharingCase {
	eight, thirtyTwo := bulk(fullBatches(8)), bulk(fullBatches(32))
	two := bulk(producers(4, fullBatch, 16), producers(4, 50, 16))
	return []sharingCase{
		{name: "alone", title: "An idle broker", app: smallProducer, neighbour: nobody, far: true},
		{name: "bulk8", title: "8 bulk connections", app: smallProducer, neighbour: eight, far: true},
		{name: "bulk32", title: "32 bulk connections", app: smallProducer, neighbour: thirtyTwo},
		{name: "small", title: "Bulk with small batches", app: smallProducer, neighbour: bulk(append(producers(8, 8, 16), "--json-values", "--compression", "lz4"))},
		{name: "commits", title: "8 bulk connections, and the application commits offsets", app: offsetCommitter, neighbour: eight},
		{name: "txn", title: "8 bulk connections, and the application commits transactions", app: transactionalProducer, neighbour: eight},
		{name: "two", title: "Two bulk producers, of which the first has five times the bytes in flight", app: smallProducer, neighbour: two},
		{name: "solo-two", title: "Those two bulk producers without the application", neighbour: two},
		{name: "solo-bulk", title: "8 bulk connections without the application", neighbour: eight, far: true},
		{name: "solo-commits", title: "8 bulk connections, and only a consumer that commits every 5 s", neighbour: bulkWithConsumer, window: 10 * time.Second},
		{name: "solo-old", title: "One consumer of old records without the application", neighbour: oldReaders(1), slow: true, far: true},
		{name: "lag", title: "A consumer of old records, and producers of two thirds of the disk's rate", app: smallProducer, neighbour: laggingReader, slow: true},
		{name: "old1", title: "One consumer of old records", app: smallProducer, neighbour: oldReaders(1), slow: true, far: true},
		{name: "old4", title: "Four consumers of old records", app: smallProducer, neighbour: oldReaders(4), slow: true},
		{name: "compact", title: "Compaction", app: smallProducer, neighbour: compaction, kafka: kafkaIfNamed, slow: true},
		{name: "verify", title: "`cluster verify`", app: smallProducer, neighbour: verification, kafka: kafkaNever, slow: true},
		{name: "upload", title: "Uploads to a tier store", app: smallProducer, neighbour: uploads, disk: withStore, kafka: kafkaNever, slow: true},
		{name: "bulkx3", title: "24 bulk connections on three nodes", app: smallProducer, neighbour: bulk(fullBatches(24)), disk: threeNodes, kafka: kafkaIfNamed},
		{name: "catchup", title: "One of three replicas catches up", app: smallProducer, neighbour: catchingUp, disk: threeNodes, kafka: kafkaIfNamed, slow: true},
		{name: "restart", title: "A producer at full speed during a rolling restart", app: followingProducer, neighbour: rollingRestart, disk: threeNodes, kafka: kafkaIfNamed, slow: true},
	}
}

// sharingRows returns the rows of a setup in which clients share a disk.
func sharingRows(s setup) (rows []*workload) {
	for _, c := range append(sharingCases(), slowDiskCase) {
		r := &workload{
			id: "D-" + c.name, title: c.title, note: c.note, section: sectionOnDisk, unit: unitMB, setup: s, size: eventBytes, partitions: 48,
			run: c.run, prepare: c.prepare, companion: &workload{size: eventBytes}, kafka: c.kafka, fresh: true,
			rounds: 3, window: max(c.window, 4*time.Second), overhead: 2 * time.Second,
		}
		switch {
		case s == c.disk && c.name != slowDiskCase.name:
		case s == onVolumes[c.disk]:
			r.id, r.section = "V-"+c.name, sectionOnVolume
		case s == farVolume && c.far:
			r.id, r.section = "V-far-"+c.name, sectionOnFar
		default:
			continue
		}
		if c.slow {
			r.overhead, r.partitions = 8*time.Second, 12
		}
		if c.name == "bulk8" {
			r.rounds = calmMin
		}
		rows = append(rows, r)
	}
	return rows
}

// prepare lets the neighbour prepare the next trial, and then creates the application's topic.
func (sc sharingCase) prepare(ctx context.Context, c *comparison, p *contender) (err error) {
	p.srv.resume()
	if sc.app != nil {
		if err := p.addSideTopic(ctx, appSuffix, sc.app.partitions); err != nil {
			return err
		}
	}
	p.work, err = sc.neighbour(ctx, c, p)
	return err
}

// appSuffix follows the name of a trial's topic in that of its application's.
const appSuffix = "-app"

// addSideTopic creates a topic that is deleted together with the system's current one, and whose name has a suffix after that one's.
func (p *contender) addSideTopic(ctx context.Context, suffix string, partitions int) error {
	name := p.topic() + suffix
	if p.topics = slices.Insert(p.topics, 0, name); partitions == 0 {
		return nil
	}
	return p.createTopic(ctx, topicShape{name, partitions}, nil)
}

// run starts the application, and measures it from the start of the neighbour to its end.
func (sc sharingCase) run(ctx context.Context, s *suite, t *trial) error {
	r := t.result
	var done *achievement
	measure := func() error {
		return r.withControls(ctx, t.srv.dir, func() (err error) {
			began, cpu := time.Now(), t.srv.cpu()
			done, err = t.work(ctx, t)
			r.set("broker_cores", (t.srv.cpu()-cpu)/time.Since(began).Seconds())
			return err
		})
	}
	app, err := sc.app.during(ctx, s, t, measure)
	if err != nil {
		return err
	}
	if app != nil {
		if err := t.bookApplication(ctx, app); err != nil {
			return err
		}
		if done == nil {
			done = &achievement{ofApplication: true}
		}
		if done.ofApplication {
			done.mb = app.MBPerSec
		}
	}
	if done.mb == 0 {
		r.mark(markStarved)
	}
	r.set("mb", done.mb)
	r.set("rate", done.mb*1e6/eventBytes)
	r.set("us_per_msg", r.get("broker_cores")/r.get("rate")*1e6)
	if done.check == nil {
		return nil
	}
	return done.check()
}

// during calls work while the application runs, and returns the application's report. A nil application only calls work.
func (a *application) during(ctx context.Context, s *suite, t *trial, work func() error) (*bench.Report, error) {
	if a == nil {
		return nil, work()
	}
	common := []string{"-b", t.srv.addr, "-t", t.topic() + appSuffix, "-s", strconv.Itoa(eventBytes), "-w", t.leadIn.String(), "-d", time.Hour.String()}
	rep, err := s.whileRunning(ctx, t.srv, slices.Concat(a.command[:2], common, a.command[2:]), work)
	if err == nil && rep.Latency == nil {
		err = errors.New("the application got no response")
	}
	return rep, err
}

// markBehind is the mark of an application that could not send at its rate.
const markBehind = "the application fell behind its rate, so its latency would grow in a longer run"

// bookApplication sets the latencies of the small application, and counts its records unless it has verified them itself.
func (t *trial) bookApplication(ctx context.Context, rep *bench.Report) error {
	r := t.result
	r.latency(figureSmall, rep.Latency)
	r.bookFailures(rep)
	if unsustained(rep) {
		r.mark(markBehind)
	}
	if rep.Verify != nil {
		return nil
	}
	return r.stored(ctx, t.srv, t.topic()+appSuffix, rep)
}
