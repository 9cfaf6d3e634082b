package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// secondLimit is the time for each class whose failed tests run again, as far as --limit allows. It is longer than
// the slowest test takes alone.
const secondLimit = 6 * time.Minute

// run is one run of the tests.
type run struct {
	binary, results, data string
	library               *library
	classPaths            map[string][]string // by version of Kafka
	firstPort, lastPort   int
	testLimit             time.Duration
	kafka                 bool // against Kafka's own brokers
	jvms                  int  // how many have been started
}

// pass is what came of a list of jobs.
type pass struct {
	jobs  []job
	mu    sync.Mutex
	ended map[string]bool // classes that ran to their end
	seen  []result
}

// pass runs jobs in several JVMs at a time until the limit is over.
func (r *run) pass(ctx context.Context, jobs []job, atOnce int, limit time.Duration) (*pass, error) {
	inTime, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	p := &pass{jobs: jobs, ended: map[string]bool{}}
	queue := make(chan job, len(jobs))
	for _, j := range jobs {
		queue <- j
	}
	close(queue)
	share := (r.lastPort - r.firstPort + 1) / atOnce
	failures := make(chan error, atOnce)
	for number := range atOnce {
		r.jvms++
		jvm, from := r.jvms, r.firstPort+number*share
		go func() { failures <- r.work(inTime, p, jvm, from, from+share-1, queue) }()
	}
	var errs []error
	for range atOnce {
		errs = append(errs, <-failures)
	}
	if ctx.Err() != nil {
		return nil, errors.New("interrupted")
	}
	return p, errors.Join(errs...)
}

// work runs jobs from the queue in one JVM, and in a new one after one that was lost or has the jars of another release.
func (r *run) work(ctx context.Context, p *pass, number, first, last int, queue <-chan job) error {
	var w *worker
	defer func() {
		if w != nil {
			w.end()
		}
	}()
	for j := range queue {
		if ctx.Err() != nil {
			return nil
		}
		begin := time.Now()
		version := r.library.sources[j.class].version
		if w != nil && w.version != version {
			w.end()
			w = nil
		}
		if w == nil {
			var err error
			if w, err = r.startWorker(version, number, first, last); err != nil {
				return err
			}
		}
		counts := map[string]int{}
		err := w.do(ctx, j, filepath.Join(r.results, j.class), func(res result) {
			counts[res.outcome]++
			p.note(res, r.results)
		})
		if ctx.Err() != nil {
			return nil
		}
		if errors.Is(err, errNoJVM) {
			return err
		}
		if err != nil {
			fmt.Println(err)
			w.end()
			w = nil
		}
		p.end(j)
		fmt.Printf("%-72s %3d passed, %3d did not, %4.0f s\n", j.class, counts[outcomePass], counts[outcomeInternals]+counts[outcomeMissing]+counts[outcomeFail], time.Since(begin).Seconds())
	}
	return nil
}

func (p *pass) end(j job) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended[j.class] = true
}

func (p *pass) note(res result, results string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.seen = append(p.seen, res)
	file, err := os.OpenFile(filepath.Join(results, "results.tsv"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err == nil {
		_, err = fmt.Fprintf(file, "%s\t%s\t%.1f\t%s\n", res.outcome, res.test, res.seconds, res.reason)
		_ = file.Close()
	}
	if err != nil {
		fmt.Println("results.tsv:", err)
	}
}

// keep is how long logs of failures, and classes that no run has used since, stay in the working folder.
const keep = 48 * time.Hour

// removeOld removes from the working folder what earlier runs have left and no run has used for long.
func removeOld(work string) {
	entries, err := os.ReadDir(work)
	if err != nil {
		return
	}
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && time.Since(info.ModTime()) > keep {
			_ = os.RemoveAll(filepath.Join(work, entry.Name())) // the next run tries again
		}
	}
}

// inUse keeps removeOld away from a file or folder, and reports whether it is there.
func inUse(path string) bool {
	now := time.Now()
	return os.Chtimes(path, now, now) == nil
}
