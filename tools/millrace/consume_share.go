package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// runShare reads as a member of a share group. A record is acknowledged when it has been printed.
func (c *consumer) runShare(ctx context.Context, o *clientOptions, w io.Writer) error {
	switch {
	case c.group != "":
		return usagef("--share and --group name two groups: leave one out")
	case c.partition >= 0:
		return usagef("a share group decides about partitions itself: leave --partition out")
	case c.from != "end" || c.exitAtEnd || c.committed:
		return usagef("--share goes on where the group is: leave --from, --exit-at-end and --read-committed out (the group's settings share.auto.offset.reset and share.isolation.level decide: millrace config set %s share.auto.offset.reset=earliest)", quoted("group:"+c.share))
	}
	clients, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	client, err := o.connect(ctx, kgo.WithContext(clients), kgo.ShareGroup(c.share), kgo.ConsumeTopics(c.topics...), kgo.FetchMaxWait(time.Second))
	if err != nil {
		return err
	}
	defer client.Close()
	out := bufio.NewWriter(w)
	for left := c.most(); left > 0 && ctx.Err() == nil; {
		fetches := client.PollRecords(ctx, int(min(left, pollMost)))
		failed := fetchErrors(fetches)
		fetches.EachRecord(func(r *kgo.Record) {
			failed = errors.Join(failed, c.print(out, r))
			left--
		})
		if err := errors.Join(failed, out.Flush()); err != nil {
			client.MarkAcks(kgo.AckRelease)
			return err
		}
		client.MarkAcks(kgo.AckAccept)
	}
	writing, cancel := context.WithTimeout(clients, time.Duration(o.timeout))
	defer cancel()
	if err := client.FlushAcks(writing); err != nil {
		return fmt.Errorf("acknowledge: %w", err)
	}
	return nil
}

// pollMost is how many records of a share group consume holds at a time.
const pollMost = 500

// most is how many records shall be printed.
func (c *consumer) most() int64 {
	if c.count == 0 {
		return math.MaxInt64
	}
	return c.count
}
