package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		if !errors.Is(err, flag.ErrHelp) {
			fmt.Fprintln(os.Stderr, "suite:", err)
		}
		stop()
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) == 0 {
		return errors.New("run, compare, page or gate")
	}
	switch args[0] {
	case "run":
		return runProfile(ctx, args[1:])
	case "compare":
		return runComparison(ctx, args[1:])
	case "page":
		return runPage(args[1:])
	case "gate":
		return runGate(ctx, args[1:])
	}
	return fmt.Errorf("%q is not run, compare, page or gate", args[0])
}

// runProfile runs the benchmarks and writes the results.
func runProfile(ctx context.Context, args []string) error {
	o, err := parseOptions(args)
	if err != nil {
		return err
	}
	s := newSuite(*o)
	began := time.Now()
	if err := os.MkdirAll(s.opts.out, 0o755); err != nil {
		return err
	}
	if s.opts.survey {
		return s.runSurvey(ctx, began)
	}
	s.begin(ctx)
	defer s.loop.close()
	fmt.Println("\nlimits of this machine")
	if err := s.runLimits(ctx, ""); err != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		s.note("limits: %v", err)
	}
	if err := s.runCores(ctx); err != nil || len(s.lineUp()) == 0 && s.wantsCores() {
		return err
	}
	if len(s.lineUp()) == 0 {
		return fmt.Errorf("no row is called %s", strings.Join(s.opts.rows, ","))
	}
	raw := s.measure(ctx)
	d, table, err := s.finish(began, raw)
	fmt.Printf("\n%s", table)
	if s.opts.kafka != "" {
		writeOperationRatios(os.Stdout, d.Rows)
	}
	fmt.Printf("\n%.0f s; everything is in %s\n", d.Seconds, s.opts.out)
	return errors.Join(err, ctx.Err(), void(d.Rows))
}

// void returns an error if a row is invalid, for example because records were lost. The run has then failed, however fast
// it was.
func void(rows []*result) error {
	for _, r := range rows {
		for _, m := range r.Marks {
			if strings.HasPrefix(m, markVoid) {
				return fmt.Errorf("%s on %s: %s", r.Row, r.System, m)
			}
		}
	}
	return nil
}
