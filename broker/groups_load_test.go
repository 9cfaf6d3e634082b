package broker

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"millrace/broker/errcode"
	"millrace/broker/group"
	"millrace/broker/replica"
	"millrace/broker/topicname"
	"millrace/engine"
	"millrace/engine/batch"
	"millrace/engine/disk"

	"github.com/twmb/franz-go/pkg/kadm"
)

// oddOffset is an offset whose bytes the test can find in a file.
const oddOffset = 0x12345678

// offsetsOf returns the partition that keeps a group.
func (a *apiCaller) offsetsOf(name string) *replica.Partition {
	return a.b.partitions.Get(topicname.Offsets, group.PartitionFor(name, int32(len(a.b.partitions.Topic(topicname.Offsets).Partitions()))))
}

// reload starts the coordinator of a group anew, as an election does: it reads its log again.
func (a *apiCaller) reload(name string) { a.b.coordinators.Lead(a.offsetsOf(name)) }

// writeToOffsets appends a record to the partition that keeps a group.
func (a *apiCaller) writeToOffsets(name string, key, value []byte) {
	a.t.Helper()
	b := batch.NewBuilder(0, 0)
	b.Append(0, key, value, nil)
	raw := b.Build()
	h, err := batch.ParseHeader(raw)
	if err == nil {
		_, _, err = a.offsetsOf(name).Append(engine.AppendRequest{Batch: raw, Header: h}, replica.Acks{All: true}, nil, 0)
	}
	if err != nil {
		a.t.Fatal(err)
	}
}

// restarted returns a broker that was restarted after its groups' offsets, oddOffset among them, were moved to segments.
func restarted(t *testing.T, between func(dir string), mod ...func(*Options)) (a *apiCaller, name string) {
	old := newAPICaller(t)
	name = old.fresh("group")
	var o kadm.Offsets
	o.AddOffset(apisTopic, 0, oddOffset, -1)
	if err := old.adm.CommitAllOffsets(testContext(t), name, o); err != nil {
		t.Fatal(err)
	}
	for range 30 { // of an unknown kind
		old.writeToOffsets(name, []byte{0x7f, 0xff}, make([]byte, 100_000))
	}
	if err := old.b.Shutdown(testContext(t)); err != nil {
		t.Fatal(err)
	}
	between(old.b.opts.DataDir)
	b, _ := startBroker(t, old.b.opts.DataDir, mod...)
	return &apiCaller{t: t, b: b, conn: dialRaw(t, b)}, name
}

// loaded returns the committed offset of a group once its coordinator is loaded.
func (a *apiCaller) loaded(name string) (offset int64, code int16) {
	a.t.Helper()
	for ctx := testContext(a.t); ctx.Err() == nil; {
		if offset, code = a.committed(name); code != errcode.CoordinatorLoadInProgress {
			break
		}
	}
	return offset, code
}

func TestCoordinatorDoesNotBelieveDamagedRecords(t *testing.T) {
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
	a.b.loaders.Wait()
	if offset, code := a.committed(name); code != errcode.CoordinatorLoadInProgress {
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
	var broken atomic.Bool
	a, name := restarted(t, func(string) {}, func(o *Options) {
		o.engine = func(e *engine.Options) { e.FS = brokenReads{disk.OS(), &broken} }
	})
	if offset, code := a.loaded(name); offset != oddOffset || code != 0 {
		t.Fatalf("offset %d, error code %d", offset, code)
	}
	broken.Store(true)
	a.reload(name)
	a.b.loaders.Wait()
	if _, code := a.committed(name); code != errcode.CoordinatorLoadInProgress {
		t.Fatalf("error code %d: the load does not fail, and nothing is tested", code)
	}
	broken.Store(false)
	if offset, code := a.loaded(name); offset != oddOffset || code != 0 {
		t.Errorf("offset %d, error code %d", offset, code)
	}
}

func TestCoordinatorLeavesOutARecordThatItCannotRead(t *testing.T) {
	a := newAPICaller(t)
	name := a.group()
	a.writeToOffsets(name, []byte{0, 2, 0, 1, 'g'}, []byte{0, 99})
	a.reload(name)
	a.b.loaders.Wait()
	if offset, code := a.committed(name); offset != 5 || code != 0 {
		t.Errorf("offset %d, error code %d", offset, code)
	}
}
