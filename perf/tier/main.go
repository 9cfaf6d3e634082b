package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"syscall"
	"time"
)

func main() {
	fmt.Fprintln(os.Stderr, "tier:", run())
	os.Exit(1)
}

// run returns only if it cannot replace this process with the script.
func run() error {
	binary := flag.String("bin", "bin/millrace", "the broker's binary")
	other := flag.String("other", "", "binary of a version without tiered storage, to compare untiered topics with")
	dir := flag.String("dir", "/var/tmp", "directory on the disk to measure")
	slices := flag.Int("slices", 20, "number of measurements of producers and of new replicas")
	slice := flag.Duration("slice", 400*time.Millisecond, "duration of one measurement of producers")
	rounds := flag.Int("rounds", 3, "number of measurements of starts and reads")
	history := flag.Int("history", 100, "how many times the long history, which the reads use too, has the 8 MiB of the short one")
	only := flag.String("only", "", "produce or history: measure only these cases")
	flag.Parse()
	if *only != "" && *only != "produce" && *only != "history" {
		return errors.New("-only must be produce or history")
	}
	if min(*slices, *rounds, *history) < 1 {
		return errors.New("-slices, -rounds and -history must be 1 or more")
	}
	args := []string{
		"perf/compare.sh", "--rows", "Tier-" + cmp.Or(*only, "*"), "--binary", *binary, "--other", *other, "--dir", *dir,
		"--slices", fmt.Sprint(*slices), "--duration", slice.String(), "--rounds", fmt.Sprint(*rounds), "--history", fmt.Sprint(*history),
	}
	return fmt.Errorf("%s: %w", args[0], syscall.Exec(args[0], args, os.Environ()))
}
