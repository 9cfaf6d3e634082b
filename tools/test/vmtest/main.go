package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"

	"millrace/internal/testkit/powercut"
	"millrace/tools/test/vmtest/debian"
)

func main() {
	if err := command(); err != nil {
		fmt.Fprintln(os.Stderr, "vmtest:", err)
		os.Exit(1)
	}
}

// run is one run of the command.
type run struct {
	binary  string // the broker for this machine's architecture
	archive debian.Archive
	emulate bool
	keep    bool
	dir     string // for everything that the run builds

	passed, failed, skipped int
}

func command() error {
	var r run
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	flag.StringVar(&r.binary, "bin", "bin/millrace", "the broker's binary for this machine's architecture; it must be static")
	flag.StringVar(&r.archive.Mirror, "mirror", "", "address of a Debian mirror (default: the one in apt's sources)")
	flag.StringVar(&r.archive.Cache, "cache", filepath.Join(cache, "millrace-vm"), "directory for downloads; delete it to get newer kernels")
	flag.BoolVar(&r.emulate, "emulate", false, "do not use KVM")
	flag.BoolVar(&r.keep, "keep", false, "keep console logs and disks after a successful run, too")
	full := flag.Bool("full", false, "all scenarios in place of the quick ones")
	pattern := flag.String("run", "", "regular expression that selects scenarios by name")
	flag.Parse()

	names, err := regexp.Compile(*pattern)
	if err != nil {
		return fmt.Errorf("-run: %w", err)
	}
	machines := selectScenarios(plan(), names, *full)
	if len(machines) == 0 {
		return fmt.Errorf("no scenario matches %q; most scenarios need -full (FULL=1)", *pattern)
	}
	if r.binary, err = filepath.Abs(r.binary); err != nil {
		return err
	}
	if r.archive.Cache, err = filepath.Abs(r.archive.Cache); err != nil {
		return err
	}
	if _, err := os.Stat(r.binary); err != nil {
		return err
	}
	// Debian keeps mkfs and modprobe out of the PATH of ordinary users.
	if err := os.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin:/sbin"); err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	return r.all(ctx, machines)
}

// all runs the machines one after the other, and prints a summary.
func (r *run) all(ctx context.Context, machines []machine) (err error) {
	if r.dir, err = os.MkdirTemp("", "millrace-vm-"); err != nil {
		return err
	}
	began := time.Now()
	for _, m := range machines {
		for len(m.scenarios) > 0 && ctx.Err() == nil {
			m.scenarios = r.untilFailure(ctx, m)
		}
	}
	fmt.Printf("%d passed, %d failed, %d skipped in %v\n", r.passed, r.failed, r.skipped, since(began))
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("interrupted; console logs and disks are kept in %s", r.dir)
	case r.failed > 0:
		return fmt.Errorf("console logs and disks are kept in %s", r.dir)
	case r.keep:
		fmt.Println("console logs and disks are kept in", r.dir)
		return nil
	}
	return os.RemoveAll(r.dir)
}

// untilFailure boots a new machine and runs its scenarios. It returns those after the first one that fails.
func (r *run) untilFailure(ctx context.Context, m machine) []scenario {
	began := time.Now()
	g, err := r.prepare(ctx, m)
	if errors.Is(err, errLacking) || errors.Is(err, debian.ErrUnavailable) || errors.Is(err, powercut.ErrUnavailable) {
		fmt.Printf("SKIPPED: the virtual machine %s: %v\n", m.name, err)
		r.skipped += len(m.scenarios)
		return nil
	}
	if err != nil {
		fmt.Printf("FAIL  %s cannot be prepared: %v\n", m.name, err)
		r.failed += len(m.scenarios)
		return nil
	}
	defer g.powerOff()
	prepared := since(began)
	if !report(g, m.name, func(g *guest) string { return fmt.Sprintf("%s; prepared in %v", g.firstBoot(), prepared) }) {
		r.failed += len(m.scenarios)
		return nil
	}
	for i, s := range m.scenarios {
		if !report(g, m.name+"/"+s.name, s.run) {
			r.failed++
			return m.scenarios[i+1:]
		}
		r.passed++
	}
	return nil
}

// report runs a step, prints its outcome and time, and returns whether it has passed.
func report(g *guest, name string, step func(*guest) string) bool {
	began := time.Now()
	seen, err := g.try(step)
	if err != nil {
		fmt.Printf("FAIL  %-24s %6v  %s\n      console log: %s\n", name, since(began), strings.ReplaceAll(err.Error(), "\n", "\n      "), g.config.Console)
		return false
	}
	fmt.Printf("ok    %-24s %6v  %s\n", name, since(began), seen)
	return true
}

func since(t time.Time) time.Duration { return time.Since(t).Round(time.Second) }
