package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http/httptest"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
)

// measurement has the flags and the store.
type measurement struct {
	binary, other, dir string
	slices, rounds     int
	slice              time.Duration
	history            int
	store              modelStore
	endpoint           string
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "tier:", err)
		os.Exit(1)
	}
}

func run() (err error) {
	m := new(measurement)
	flag.StringVar(&m.binary, "bin", "bin/millrace", "the broker's binary")
	flag.StringVar(&m.other, "other", "", "binary of a version without tiered storage, to compare untiered topics with")
	flag.StringVar(&m.dir, "dir", "/var/tmp", "directory on the disk to measure")
	flag.IntVar(&m.slices, "slices", 20, "number of measurements of producers and of new replicas")
	flag.DurationVar(&m.slice, "slice", 400*time.Millisecond, "duration of one measurement of producers")
	flag.IntVar(&m.rounds, "rounds", 3, "number of measurements of starts and reads")
	flag.IntVar(&m.history, "history", 100, "how many times the long history, which the reads use too, has the 8 MiB of the short one")
	only := flag.String("only", "", "produce or history: measure only these cases")
	flag.Parse()
	if !slices.Contains([]string{"", "produce", "history"}, *only) {
		return errors.New("-only must be produce or history")
	}
	if min(m.slices, m.rounds, m.history) < 1 {
		return errors.New("-slices, -rounds and -history must be 1 or more")
	}
	for name, value := range map[string]string{ // the brokers inherit these
		"AWS_ACCESS_KEY_ID": "perf", "AWS_SECRET_ACCESS_KEY": "perf", "AWS_SESSION_TOKEN": "", "AWS_PROFILE": "",
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.DevNull, "AWS_SHARED_CREDENTIALS_FILE": os.DevNull,
	} {
		err = errors.Join(err, os.Setenv(name, value))
	}
	if err != nil {
		return err
	}
	server := httptest.NewServer(&m.store)
	defer server.Close()
	m.endpoint = server.URL
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	fmt.Printf("%-46s %9s %9s %6s  %-11s  %s\n", "case", "figure", "against", "ratio", "quartiles", "goal")
	if *only != "history" {
		err = m.produceRows(ctx)
	}
	if err == nil && *only != "produce" {
		err = m.historyRows(ctx)
	}
	return err
}

// quartile returns the first quartile, the median (2) or the third quartile.
func quartile(values []float64, n int) float64 {
	return slices.Sorted(slices.Values(values))[len(values)*n/4]
}

// row prints the medians of two lists, and the median and quartiles of the ratios of their pairs.
func row(name string, figures, against []float64, goal string) {
	ratios := make([]float64, len(figures))
	for i := range ratios {
		ratios[i] = figures[i] / against[i]
	}
	fmt.Printf("%-46s %9.1f %9.1f %6.2f  %4.2f - %4.2f  %s\n", name, quartile(figures, 2), quartile(against, 2), quartile(ratios, 2), quartile(ratios, 1), quartile(ratios, 3), goal)
}
