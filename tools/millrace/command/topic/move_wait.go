package topic

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/meter"
)

// awaitReassignments shows the progress of a topic's reassignments until none is left. Failed requests are repeated for as
// long as the timeout.
func awaitReassignments(ctx context.Context, o *connect.ClientOptions, w io.Writer, topic string, interval time.Duration) error {
	client, err := o.Connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	admin, m := kadm.NewClient(client), meter.New(w, 0)
	defer m.Close()
	for answered := time.Now(); ; {
		asking, cancel := o.Within(ctx)
		moving, err := reassignments(asking, admin, topic)
		remaining, known := bytesToCopy(asking, admin, moving)
		cancel()
		switch {
		case ctx.Err() != nil:
			return cli.Interrupted(ctx)
		case err != nil && time.Since(answered) > time.Duration(o.Timeout):
			return err
		case err == nil:
			answered = time.Now()
			showMoves(m, fmt.Sprintf("%d partition(s) moving", len(moving)), remaining, known)
			if len(moving) == 0 {
				return nil
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(interval):
		}
	}
}

// showMoves updates a meter. Where the remaining bytes are not known, the last known ones stay.
func showMoves(m *meter.Meter, state string, remaining int64, known bool) {
	if !known {
		remaining = m.Remaining()
	}
	m.UpdateRemaining(state, remaining)
}

// bytesToCopy returns by how much the replicas that are being added are smaller than the largest replica of their partitions.
// known is false if the size of a partition cannot be described.
func bytesToCopy(ctx context.Context, admin *kadm.Client, moving []kadm.ListPartitionReassignmentsResponse) (remaining int64, known bool) {
	if len(moving) == 0 {
		return 0, true
	}
	set := kadm.TopicsSet{}
	for _, m := range moving {
		set.Add(m.Topic, m.Partition)
	}
	dirs, _ := admin.DescribeAllLogDirs(ctx, set) // a broker that is down has no entry
	for _, m := range moving {
		size := func(broker int32) int64 {
			p, _ := dirs[broker].LookupPartition(m.Topic, m.Partition)
			return p.Size
		}
		var largest int64
		for _, broker := range m.Replicas {
			largest = max(largest, size(broker))
		}
		for _, broker := range m.AddingReplicas {
			if _, answered := dirs[broker]; !answered {
				return 0, false
			}
			remaining += largest - size(broker)
		}
	}
	return remaining, true
}
