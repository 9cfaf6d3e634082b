package roles

import (
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"millrace/broker/replica"
	"millrace/engine"
	"millrace/engine/dirs"
	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/raft/controller"
)

// TestHeartbeatsTellOfTheDisk: the controller fences a broker whose device hangs, or has failed, by its word only.
func TestHeartbeatsTellOfTheDisk(t *testing.T) {
	d, now := simdisk.New(1), time.Unix(1e9, 0)
	e, err := engine.OpenSimulated(engine.Options{
		Dir: "/data", FS: d, NodeID: 1, NewQueue: func(disk.Mode, int) (disk.Queue, string, error) { return d.NewQueue(64), "", nil },
		CommitBytesMax: 16 << 10, RingBytes: 8 * 16 << 10, WALFileBytes: 128 << 10, WALBytes: 4 * 128 << 10, DiskReserveBytes: 1, OpenFilesMax: 8,
		Now: func() time.Time { return now },
	}, engine.Simulation{Random: func(b []byte) { _, _ = rand.NewChaCha8([32]byte{1}).Read(b) }})
	if err != nil {
		t.Fatal(err)
	}
	set := replica.NewSet(replica.Options{Dirs: dirs.Of(e)})
	status := func(logWaits bool) controller.Status {
		return Status(dirs.Of(e), set, Process{Applied: 1, LogWaits: logWaits})
	}
	if s := status(false); !s.Ready || s.Failed || s.FlushAge != 0 {
		t.Fatalf("of a healthy disk: %+v", s)
	}
	if s := status(true); s.Ready || !s.Failed {
		t.Errorf("of a disk without space for the raft log: %+v", s)
	}
	hung := time.Duration(0)
	d.SetFaults(func(op simdisk.Op) simdisk.Fault {
		if op.Kind != simdisk.Write {
			return simdisk.Fault{}
		}
		now = now.Add(time.Minute)
		hung = max(hung, status(false).FlushAge)
		return simdisk.Fault{Err: syscall.EIO}
	})
	if _, err := e.CreateLogs([]engine.LogSpec{{Topic: "t", TopicID: engine.TopicID{1}}}); err == nil {
		t.Fatal("a log was created on a disk that failed")
	}
	if hung < time.Minute {
		t.Errorf("a write that has taken a minute is said to have taken %v", hung)
	}
	if s := status(false); s.Ready || !s.Failed {
		t.Errorf("of a disk that failed: %+v", s)
	}
}
