package records

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/selection"
)

// Producers set the timestamps, so these need not rise with the offsets. A broker can name the first record at or after a time, but
// not the last one before it. So a read up to a time goes on to the end of each partition, and leaves out the records of other times.

// longSearch is the number of offsets from which a notice explains why the command reads on.
const longSearch = 1_000_000

// timeRange selects records by their timestamps. Its zero value selects all.
type timeRange struct {
	from, until time.Time // from may be zero; until is exclusive
}

func (t timeRange) has(r *kgo.Record) bool {
	return t.until.IsZero() || r.Timestamp.UnixMilli() >= t.from.UnixMilli() && r.Timestamp.UnixMilli() < t.until.UnixMilli()
}

// planTimes sets c.times if --until is a time, unless reading has to stop at the first record at or after it. A group has to,
// because it would commit the records that are left out.
func (c *consumer) planTimes(from, until selection.ResetTarget) error {
	switch {
	case c.assumeOrdered && until.Time.IsZero():
		return cli.Usagef("--assume-ordered is about --until with a time: write one, or leave the flag out")
	case c.group == "" && !c.assumeOrdered:
		c.times = timeRange{from.Time, until.Time}
	}
	return nil
}

// noteRest says what becomes of the offsets from the first record at or after a time of --until to the ends of the partitions.
func (c *consumer) noteRest(offsets int64) {
	switch {
	case c.assumeOrdered:
	case c.group != "" && offsets > 0:
		cli.Notef(c.notices, "a group stops at the first record at or after --until, although the %d offset(s) from there on may have earlier "+
			"timestamps: without --group all records before that time are printed", offsets)
	case offsets >= longSearch:
		cli.Notef(c.notices, "timestamps can be out of order, so %d offsets from the first record at or after --until on are searched, too: "+
			"--assume-ordered stops at that record", offsets)
	}
}
