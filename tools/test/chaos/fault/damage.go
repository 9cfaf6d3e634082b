package fault

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"millrace/engine/batch"
	"millrace/engine/format"
	"millrace/tools/test/chaos/cluster"
)

// Damage is a fault that changes blocks of segments on all nodes, and leaves them to the brokers. It damages a batch only once, and
// only while two other nodes have it, so that a copy survives the replacement of a node. It is not safe for concurrent use.
type Damage struct {
	taken  map[batchID]bool
	blocks []damagedBlock
}

// batchID identifies a batch on all replicas.
type batchID struct {
	partition string
	offset    int64
	epoch     int32
}

type damagedBlock struct {
	node     *cluster.Node
	renewals int // of the node until then
	path     string
	pos      int64
	content  []byte
}

// blocksPerNode is the number of attempts to damage a block of each node in one strike.
const blocksPerNode = 4

// Fault returns the fault. Half of its strikes start a check, which the next faults interrupt.
func (d *Damage) Fault() Fault {
	d.taken = map[batchID]bool{}
	return Fault{"damage", true, 200 * time.Millisecond, 2 * time.Second, func(s *strike) error {
		for _, n := range slices.Repeat(s.cluster.Nodes, blocksPerNode) {
			if err := d.damageBlock(s, n); err != nil && !errors.Is(err, fs.ErrNotExist) { // the broker deletes segments meanwhile
				return err
			}
		}
		if s.random.IntN(2) == 0 {
			ctx, cancel := context.WithTimeout(s.ctx, s.hold)
			defer cancel()
			_ = s.cluster.Operate(ctx, "verify") // only the check at the end of the run must succeed
		}
		return nil
	}}
}

// segmentsOf returns a node's segment files of the partitions that match a pattern.
func segmentsOf(n *cluster.Node, partition string) (paths []string) {
	for _, dir := range n.Volume.Dirs() {
		found, _ := filepath.Glob(filepath.Join(dir, format.LogsName, partition+".*", "*.log"))
		paths = append(paths, found...)
	}
	return paths
}

// walk visits the batches and stubs of a segment, up to the first one that is cut or has no header.
func walk(partition string, content []byte, visit func(id batchID, from, to int)) {
	const magicAt = 16
	for pos := 0; pos+batch.HeaderSize <= len(content); {
		head := [batch.HeaderSize]byte(content[pos:])
		isStub := head[magicAt] == format.StubMagic
		if isStub {
			head[magicAt] = 2
		}
		h, err := batch.ParseHeader(head[:])
		end := pos + h.Size()
		if isStub {
			end = pos + format.StubBytes
		}
		if err != nil || end > len(content) {
			return
		}
		visit(batchID{partition, h.BaseOffset, h.LeaderEpoch}, pos, end)
		pos = end
	}
}

// damageBlock damages a random block of a node if its batches allow that.
func (d *Damage) damageBlock(s *strike, n *cluster.Node) error {
	paths := segmentsOf(n, "*")
	if len(paths) == 0 {
		return nil
	}
	path := paths[s.random.IntN(len(paths))]
	content, err := os.ReadFile(path)
	if err != nil || len(content) < format.BlockSize {
		return err
	}
	folder := filepath.Base(filepath.Dir(path))
	pos := s.random.IntN(len(content)/format.BlockSize) * format.BlockSize
	block := bytes.Clone(content[pos : pos+format.BlockSize])
	var ids []batchID
	var ends []int // of those batches, from the start of the block
	walk(folder[:strings.LastIndexByte(folder, '.')], content, func(id batchID, from, to int) {
		if from < pos+len(block) && to > pos {
			ids, ends = append(ids, id), append(ends, to-pos)
		}
	})
	if len(ids) == 0 || ends[len(ends)-1] < len(block) || !d.expendable(s.cluster, ids) {
		return nil
	}
	spoil(block, ends[0], s.random)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_SYNC, 0)
	if err != nil {
		return err
	}
	for _, id := range ids {
		d.taken[id] = true
	}
	d.blocks = append(d.blocks, damagedBlock{n, n.Renewals, path, int64(pos), block})
	_, err = f.WriteAt(block, int64(pos))
	// The damage is that of the disk, so the page cache must not have it from here.
	return errors.Join(err, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close())
}

// spoil zeroes a block, fills it with noise, or flips a bit at the end of its first batch.
func spoil(block []byte, firstEnd int, r *rand.Rand) {
	switch r.IntN(3) {
	case 0:
		clear(block)
	case 1:
		for i := range block {
			block[i] = byte(r.Uint32())
		}
	default:
		block[min(firstEnd, len(block))-1] ^= 1 << r.IntN(8)
	}
}

// expendable reports whether three nodes have these batches of one partition, and none of them was damaged before.
func (d *Damage) expendable(c *cluster.Cluster, ids []batchID) bool {
	copies := 0
	for _, n := range c.Nodes {
		found := map[batchID]bool{}
		for _, path := range segmentsOf(n, ids[0].partition) {
			content, _ := os.ReadFile(path) // a file that is gone is no copy
			walk(ids[0].partition, content, func(id batchID, _, _ int) { found[id] = true })
		}
		if !slices.ContainsFunc(ids, func(id batchID) bool { return !found[id] || d.taken[id] }) {
			copies++
		}
	}
	return copies >= 3
}

// DamageCounts says what has become of the damaged blocks.
type DamageCounts struct {
	Damaged int
	Healed  int // the broker has replaced or deleted the block
	Wiped   int // the node was replaced later, whether the block had healed or not
	Left    int // the block is still in its file; the check of the directory says whether a log uses it
}

// Count looks at the files of the stopped nodes.
func (d *Damage) Count() DamageCounts {
	counts := DamageCounts{Damaged: len(d.blocks)}
	for _, b := range d.blocks {
		content, _ := os.ReadFile(b.path)
		switch {
		case b.node.Renewals > b.renewals:
			counts.Wiped++
		case bytes.HasPrefix(content[min(int(b.pos), len(content)):], b.content):
			counts.Left++
		default:
			counts.Healed++
		}
	}
	return counts
}
