package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/pflag"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "nullbroker:", err)
		os.Exit(1)
	}
}

func run() error {
	var o options
	pflag.StringVar(&o.addr, "addr", "127.0.0.1:9092", "address to listen on, and what clients are told")
	pflag.IntVar(&o.partitions, "partitions", 16, "partitions of every topic")
	pflag.IntVar(&o.loops, "loops", 1, "event loops")
	pflag.BoolVar(&o.flush, "flush", false, "write the batches of every turn durably before answering them")
	pflag.BoolVar(&o.wait, "wait", false, "likewise, and have the event loop wait for it: the simplest durable broker there can be")
	pflag.StringVar(&o.dir, "dir", os.TempDir(), "directory of the files that are written; they are removed at the end")
	pflag.Int64Var(&o.fileBytes, "file-bytes", 256<<20, "size of each of these files, written over and over")
	pflag.StringVar(&o.io, "io", "auto", "how they are written: auto, uring or pwrite")
	pflag.StringSliceVar(&o.followers, "followers", nil, "with --wait: addresses of followers, which flush every write too before it is acknowledged")
	follower := pflag.Bool("follow", false, "be a follower: flush and acknowledge the writes of the leader that connects to --addr")
	pflag.Parse()
	if *follower {
		return runFollower(o)
	}

	b, err := start(o)
	if err != nil {
		return err
	}
	fmt.Printf("nullbroker on %s, %s\n", b.addr, b.how)
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGINT, syscall.SIGTERM)
	<-stop
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	b.stop(ctx)
	st := b.net.Stats()
	fmt.Printf("%d requests, %d bytes in, %d bytes out, %d turns, %d batches, %d records, %d writes\n",
		st.Frames, st.BytesIn, st.BytesOut, st.Turns, b.batches.Load(), b.records.Load(), b.writes())
	return nil
}

// runFollower follows until a signal ends the process, which leaves no file behind.
func runFollower(o options) error {
	if len(o.followers) > 0 {
		return errors.New("a follower cannot have --followers")
	}
	o.wait = true
	j, err := openJournal(o, 0)
	if err != nil {
		return err
	}
	defer j.close()
	l, err := net.Listen("tcp", o.addr)
	if err != nil {
		return err
	}
	fmt.Printf("nullbroker follows on %s\n", l.Addr())
	return follow(l, j)
}
