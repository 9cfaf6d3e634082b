package engine

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/gate"
)

// rewriteBlocksMax is the number of blocks from which on a wipe applies its rewrite.
const rewriteBlocksMax = 1024

// rewrite is the new content of those blocks of a retired kept file in which a wipe leaves live bytes. A power cut may garble a block
// in flight as a whole, and the kept file has the only copy of its batches. So the blocks are durable in the file format.RewriteName
// before they are written in place, and an opening writes them again.
type rewrite struct {
	Shard  int              `json:"shard"`
	File   uint64           `json:"file"`
	Blocks map[int64][]byte `json:"blocks"` // by position
}

// apply writes the blocks to their kept file, and forgets them.
func (r *rewrite) apply(e *Engine, f disk.File) error {
	if len(r.Blocks) == 0 {
		return nil
	}
	defer clear(r.Blocks)
	data, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := disk.WriteFileAtomic(e.fs, e.o.path(format.RewriteName), data); err != nil {
		return err
	}
	return r.finish(e, f)
}

// finish writes the blocks in place, and removes their copy. The purge ends by replacing meta, which makes the removal durable.
func (r *rewrite) finish(e *Engine, f disk.File) (err error) {
	block, lane := disk.AlignedAlloc(format.BlockSize), e.device.gate.Lane(gate.Copy)
	for _, at := range slices.Sorted(maps.Keys(r.Blocks)) {
		copy(block, r.Blocks[at])
		pass := lane.Enter(len(block))
		_, err = f.WriteAt(block, at)
		if pass.Leave(); disk.NoSpace(err) { // the filesystem copies on write, so the old block is whole
			break
		} else if err != nil {
			return err
		}
	}
	if err := f.Fdatasync(); err != nil {
		return disk.Final(err)
	}
	return errors.Join(err, e.fs.Remove(e.o.path(format.RewriteName)))
}

// resumeRewrite finishes the rewrite that a crash has interrupted. The opening calls it before it reads a batch.
func (e *Engine) resumeRewrite() error {
	path := e.o.path(format.RewriteName)
	_ = e.fs.Remove(path + disk.TempSuffix) // usually there is none
	data, err := disk.ReadFile(e.fs, path, 4*rewriteBlocksMax*format.BlockSize)
	if isMissing(err) {
		return nil
	}
	var r rewrite
	if err == nil {
		err = json.Unmarshal(data, &r)
	}
	var f disk.File
	if err == nil {
		f, err = e.openDirect(e.o.path(format.ShardDir(r.Shard), format.KeptFolder, format.KeptFile(r.File)), os.O_WRONLY)
	}
	if err != nil { // if a block is garbled too, the CRC of its batch shows that
		e.o.Warn("%s is of no use, and is deleted: %v", path, err)
		return e.fs.Remove(path)
	}
	if err := errors.Join(r.finish(e, f), f.Close()); err != nil && !disk.NoSpace(err) {
		return fmt.Errorf("engine: %w", err)
	}
	return nil
}
