package offline

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// files reports unknown names.
func (c *checker) files(shards []int) error {
	names, err := c.x.fs.ReadDir(c.x.dir)
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	for _, name := range names {
		_, isShard := format.ParseShardDir(name)
		switch {
		case isShard, name == format.MetaName, name == format.MetaCopyName, name == format.LockName, name == format.LogsName, name == setAsideName, name == format.RaftName, name == format.UnflushedName, name == format.RepairedName, name == format.SpareName, name == format.SocketName, name == format.TableName, name == format.StampsName, name == "registration", name == "tier-cache", name == "audit-pending", name == "audit-reserve", name == "lost+found":
		case format.IsCheckpointCopy(name), strings.TrimSuffix(name, disk.TempSuffix) == "damage", strings.TrimSuffix(name, disk.TempSuffix) == "tier-damage":
		case strings.TrimSuffix(name, disk.TempSuffix) == format.RewriteName:
			c.note(c.x.path(name), -1, "a purge was interrupted: start the broker before you repair a kept file")
		case name == lossesName:
			c.note(c.x.path(name), -1, "a repair was interrupted: millrace log repair lists what it has given up")
		case name == lossesName+disk.TempSuffix, name == format.MetaName+disk.TempSuffix, name == format.MetaCopyName+disk.TempSuffix, name == format.UnflushedName+disk.TempSuffix, name == format.RepairedName+disk.TempSuffix, name == format.SpareName+disk.TempSuffix, name == format.TableName+disk.TempSuffix, name == format.StampsName+disk.TempSuffix, name == "registration"+disk.TempSuffix:
			c.note(c.x.path(name), -1, "left by a crash")
		default:
			c.note(c.x.path(name), -1, "not a file of a data directory")
		}
	}
	for _, id := range shards {
		if err := c.shardFiles(id); err != nil {
			return err
		}
	}
	return c.logFolders()
}

func (c *checker) shardFiles(shard int) error {
	dir := format.ShardDir(shard)
	names, err := c.x.fs.ReadDir(c.x.path(dir))
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	newest, err := c.x.newestCheckpoint(shard)
	if err != nil {
		return err
	}
	for _, name := range names {
		path := c.x.path(dir, name)
		number, isCheckpoint := format.CheckpointNumber(name)
		_, _, isWAL := format.ParseWALFile(name)
		switch {
		case isWAL:
		case format.IsHeldFile(name):
			c.note(path, -1, "a WAL file with records of a quarantined log; the first start without such a log deletes it")
			c.bad.strays[path] = true
		case name == format.WALFolder:
			if err := c.walFolder(shard, path); err != nil {
				return err
			}
		case name == format.KeptFolder:
			if err := c.keptFolder(shard); err != nil {
				return err
			}
		case isCheckpoint && number < newest:
			c.note(path, -1, "an older checkpoint, left by a crash")
		case isCheckpoint:
		case strings.HasSuffix(name, disk.TempSuffix), strings.HasSuffix(name, format.WALTempSuffix):
			c.note(path, -1, "an unfinished file, left by a crash")
		default:
			c.foreign(path)
		}
	}
	return nil
}

// walFolder reports a WAL folder that is missing, or that belongs to another data directory.
func (c *checker) walFolder(shard int, path string) error {
	names, err := c.x.fs.ReadDir(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("engine: %w", err)
	}
	claim, err := c.x.claimWAL(shard)
	switch {
	case err != nil:
		return err
	case !slices.Contains(names, format.WALMark):
		c.problem(path, -1, "the write-ahead log is missing: is its disk mounted? If the disk is lost, so are records that are in no segment")
	case claim.foreign != nil:
		c.problem(path, -1, "%v", claim.foreign)
	default:
		c.incarnation = max(c.incarnation, claim.owner.Incarnation) // a new meta file must not look like an old copy
		return nil
	}
	c.bad.links[path] = shard
	c.strays = false
	return nil
}

func (c *checker) foreign(path string) {
	c.problem(path, -1, "a foreign file")
	c.bad.foreign[path] = true
}

// logFolders verifies that logs/ holds what the checkpoints name.
func (c *checker) logFolders() error {
	names, err := c.x.fs.ReadDir(c.x.path(format.LogsName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	for _, name := range names {
		path := c.x.path(format.LogsName, name)
		_, digits, ok := format.CutLast(name, ".")
		id, err := strconv.ParseUint(digits, 10, 64)
		if info, serr := c.x.fs.Stat(path); !ok || err != nil || serr != nil || !info.IsDir {
			c.foreign(path)
			continue
		}
		st := c.logs[id]
		switch {
		case st == nil && id > c.nextID:
			c.problem(path, -1, "log id %d is above the highest id of the checkpoint, %d", id, c.nextID)
			c.bad.foreign[path] = true
			if !c.strays { // the checkpoint that named the log is damaged
				c.bad.logs = append(c.bad.logs, lostLog(name, id))
			}
		case st == nil && hasLog(c.gone, id):
			c.note(path, -1, "the log was dropped")
		case st == nil && c.strays:
			c.note(path, -1, "neither checkpoint nor WAL has log %d, or a record that it was dropped: the folder is kept", id)
		case st == nil:
			c.problem(path, -1, "the checkpoint entry of log %d is lost", id)
			c.bad.foreign[path] = true
			c.bad.logs = append(c.bad.logs, lostLog(name, id))
		case st.dir != name:
			c.logProblem(st, path, -1, "the folder should be %s", st.dir)
			c.bad.foreign[path] = true
		default:
			if err := c.logFiles(st); err != nil {
				return err
			}
		}
	}
	return nil
}

// lostLog returns the log that the name of a folder stands for.
func lostLog(name string, id uint64) LostRange {
	stem, _, _ := format.CutLast(name, ".")
	topic, digits, _ := format.CutLast(stem, "-")
	partition, _ := strconv.ParseInt(digits, 10, 32)
	return LostRange{LogID: id, Topic: topic, Partition: int32(partition), Reason: "no checkpoint has it"}
}

func hasLog(m map[uint64]uint64, id uint64) bool {
	_, ok := m[id]
	return ok
}

// logFiles reports files in a log's folder that its checkpoint entry does not name.
func (c *checker) logFiles(st *checkedState) error {
	names, err := c.x.fs.ReadDir(c.x.path(format.LogsName, st.dir))
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	named := make(map[format.SegmentID]bool)
	if st.entry != nil {
		for i := range st.entry.Segments {
			named[format.SegmentID{Base: st.entry.Segments[i].Base, Generation: st.entry.Segments[i].Generation}] = true
		}
	}
	for _, name := range names {
		path := c.x.path(format.LogsName, st.dir, name)
		id, ok := format.ParseSegmentFile(name)
		switch {
		case strings.HasSuffix(name, disk.TempSuffix):
			c.note(path, -1, "an unfinished file, left by a crash")
		case !ok:
			c.foreign(path)
		case named[id]:
		case c.isLater(id.Generation):
			c.logProblem(st, path, -1, "generation %d is of a later incarnation than the directory's (%d)", id.Generation, c.x.meta.Incarnation)
			c.bad.foreign[path] = true
		default:
			// Written after the newest checkpoint, or out of use since an older one.
			c.note(path, -1, "no checkpoint names it: the WAL has its records, or they are gone")
			c.bad.strays[path] = true
		}
	}
	return nil
}
