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
)

// measurement has the flags and the store.
type measurement struct {
	binary, other, dir string
	seconds, rounds    int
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
	flag.IntVar(&m.seconds, "seconds", 4, "duration of one measurement of producers")
	flag.IntVar(&m.rounds, "rounds", 3, "number of measurements, whose median counts")
	flag.IntVar(&m.history, "history", 100, "how many times the long history, which the reads use too, has the 8 MiB of the short one")
	flag.Parse()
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
	fmt.Printf("%-46s %9s %9s %6s  %s\n", "case", "figure", "against", "ratio", "goal")
	if err := m.produceRows(ctx); err != nil {
		return err
	}
	return m.historyRows(ctx)
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

func row(name string, figures, against []float64, goal string) {
	fmt.Printf("%-46s %9.1f %9.1f %6.2f  %s\n", name, median(figures), median(against), median(figures)/median(against), goal)
}
