package coordinatorapi_test

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"millrace/broker"
	"millrace/broker/coordinator/group"
	"millrace/broker/protocol/errcode"
	"millrace/broker/replica"
	"millrace/broker/request/topicname"
	"millrace/engine"
	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
)

// oddOffset is an offset whose bytes the test can find in a file.
const oddOffset = 0x12345678

// offsetsOf returns the partition that keeps a group.
func offsetsOf(a *testcluster.Caller, name string) *replica.Partition {
	return a.Broker.Partitions.Get(topicname.Offsets, group.PartitionFor(name, int32(len(a.Broker.Partitions.Topic(topicname.Offsets).Partitions()))))
}

// reload starts the coordinator of a group anew, as an election does: it reads its log again.
func reload(a *testcluster.Caller, name string) { a.Broker.Coordinators.Lead(offsetsOf(a, name)) }

// writeToOffsets appends a record to the partition that keeps a group.
func writeToOffsets(a *testcluster.Caller, name string, key, value []byte) {
	a.T.Helper()
	b := batch.NewBuilder(0, 0)
	b.Append(0, key, value, nil)
	raw := b.Build()
	h, err := batch.ParseHeader(raw)
	if err == nil {
		_, _, err = offsetsOf(a, name).Append(engine.AppendRequest{Batch: raw, Header: h}, replica.Acks{All: true}, nil, 0)
	}
	if err != nil {
		a.T.Fatal(err)
	}
}

// restarted returns a broker that was restarted after its groups' offsets, oddOffset among them, were moved to segments.
func restarted(t *testing.T, between func(dir string), mod ...func(*broker.Options)) (a *testcluster.Caller, name string) {
	old := testcluster.NewCaller(t)
	name = old.Fresh("group")
	var o kadm.Offsets
	o.AddOffset(testcluster.CallerTopic, 0, oddOffset, -1)
	if err := old.Admin.CommitAllOffsets(testcluster.Context(t), name, o); err != nil {
		t.Fatal(err)
	}
	for range 30 { // of an unknown kind
		writeToOffsets(old, name, []byte{0x7f, 0xff}, make([]byte, 100_000))
	}
	if err := old.Broker.Shutdown(testcluster.Context(t)); err != nil {
		t.Fatal(err)
	}
	between(old.Broker.Options.DataDir)
	b, _ := testcluster.StartBroker(t, old.Broker.Options.DataDir, mod...)
	return testcluster.CallerOf(t, b), name
}

// loadedOffset returns the committed offset of a group once its coordinator is loaded.
func loadedOffset(a *testcluster.Caller, name string) (offset int64, code int16) {
	a.T.Helper()
	for ctx := testcluster.Context(a.T); ctx.Err() == nil; {
		if offset, code = a.Committed(name); code != errcode.CoordinatorLoadInProgress {
			break
		}
	}
	return offset, code
}

func TestCoordinatorDoesNotBelieveDamagedRecords(t *testing.T) {
	t.Parallel()
	a, name := restarted(t, func(dir string) {
		files, err := filepath.Glob(filepath.Join(dir, "logs", topicname.Offsets+"-*", "*.log"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			b, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if i := bytes.Index(b, binary.BigEndian.AppendUint64(nil, oddOffset)); i >= 0 {
				b[i+7]++
				if err := os.WriteFile(file, b, 0o600); err != nil {
					t.Fatal(err)
				}
				return
			}
		}
		t.Fatal("no segment has the offset")
	})
	a.Broker.Loaders.Wait()
	if offset, code := a.Committed(name); code != errcode.CoordinatorLoadInProgress {
		t.Errorf("offset %d, error code %d", offset, code)
	}
}

// brokenReads is a disk whose files cannot be read while broken is set.
type brokenReads struct {
	disk.FS
	broken *atomic.Bool
}

type brokenFile struct {
	disk.File
	broken *atomic.Bool
}

func (d brokenReads) OpenFile(name string, flag int, perm os.FileMode) (disk.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return brokenFile{f, d.broken}, nil
}

func (f brokenFile) ReadAt(p []byte, off int64) (int, error) {
	if f.broken.Load() {
		return 0, syscall.EIO
	}
	return f.File.ReadAt(p, off)
}

func TestCoordinatorLoadsAgainAfterAFailure(t *testing.T) {
	t.Parallel()
	var broken atomic.Bool
	a, name := restarted(t, func(string) {}, func(o *broker.Options) {
		o.Hooks.Engine = func(e *engine.Options) { e.FS = brokenReads{disk.OS(), &broken} }
	})
	if offset, code := loadedOffset(a, name); offset != oddOffset || code != 0 {
		t.Fatalf("offset %d, error code %d", offset, code)
	}
	broken.Store(true)
	reload(a, name)
	a.Broker.Loaders.Wait()
	if _, code := a.Committed(name); code != errcode.CoordinatorLoadInProgress {
		t.Fatalf("error code %d: the load does not fail, and nothing is tested", code)
	}
	broken.Store(false)
	if offset, code := loadedOffset(a, name); offset != oddOffset || code != 0 {
		t.Errorf("offset %d, error code %d", offset, code)
	}
}

func TestCoordinatorLeavesOutARecordThatItCannotRead(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	name := a.Group()
	writeToOffsets(a, name, []byte{0, 2, 0, 1, 'g'}, []byte{0, 99})
	reload(a, name)
	a.Broker.Loaders.Wait()
	if offset, code := a.Committed(name); offset != 5 || code != 0 {
		t.Errorf("offset %d, error code %d", offset, code)
	}
}
