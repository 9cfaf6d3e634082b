package records

import (
	"bufio"
	"context"
	"errors"
	"io"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
)

// ShareFetchMax is how many records of a share group consume holds at a time.
const ShareFetchMax = 500

// checkShare refuses the flags that do not apply to a share group.
func (c *consumer) checkShare() error {
	switch {
	case c.group != "":
		return cli.Usagef("--share and --group name two groups: leave one out")
	case c.partitions != nil:
		return cli.Usagef("the broker assigns the partitions of a share group: leave --partition out")
	case c.from != "end" || c.exitAtEnd || c.committed:
		return cli.Usagef("--share continues at the group's offsets: leave --from, --until, --exit-at-end and --read-committed out (the group's settings share.auto.offset.reset and share.isolation.level decide: millrace config set %s share.auto.offset.reset=earliest)", cli.Quoted("group:"+c.share))
	case c.fromGiven:
		cli.Notef(c.notices, "--from has no effect with --share, which continues at the group's offsets")
	}
	return nil
}

// runShare reads as a member of a share group. It acquires no more records than it may still print, because a record that
// is released has used up one of its deliveries. A record is accepted when it has been written to w.
func (c *consumer) runShare(ctx context.Context, o *connect.ClientOptions, w io.Writer) error {
	client, err := o.Connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	connect.NoteMissingTopics(ctx, o, client, c.notices, c.topics)
	looking, cancel := o.Within(ctx)
	connect.NoteNewGroup(looking, kadm.NewClient(client), c.notices, c.share, "consuming creates it")
	c.watch.known = lookAt(looking, client, c.topics)
	cancel()
	m := newShareMember(client, c.share, c.topics, time.Duration(o.Timeout))
	defer m.leave(ctx)
	if len(c.named) < len(c.topics) {
		defer c.watch.start(ctx, o, client, c.topics)()
	}
	out := bufio.NewWriter(w)
	for left := c.most(); left > 0 && ctx.Err() == nil; {
		c.noteDeleted()
		got, err := m.acquire(ctx, int32(min(left, ShareFetchMax)))
		if err != nil {
			return connect.AdviseFinalize(ctx, client, err)
		}
		records := got.records[:min(left, int64(len(got.records)))] // before KIP-1206 a broker hands out whole batches
		left -= int64(len(records))
		if err = c.printAll(out, records); err != nil {
			records = nil
		}
		m.acknowledge(ctx, got, len(records), func(failed error) {
			cli.Notef(c.notices, "%d record(s) may be delivered again, because their acknowledgement failed: %v", len(got.records), failed)
		})
		if err = errors.Join(err, got.failed); err != nil {
			return err
		}
	}
	return nil
}

// most is how many records shall be printed.
func (c *consumer) most() int64 {
	if c.count == 0 {
		return math.MaxInt64
	}
	return c.count
}

// printAll writes records and flushes them.
func (c *consumer) printAll(out *bufio.Writer, records []*kgo.Record) error {
	for _, r := range records {
		if err := c.print(out, r); err != nil {
			return err
		}
	}
	return out.Flush()
}
