package offline

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"millrace/engine/format"
)

// copyDoubtfulWALs gives the directory its own copy of each WAL that may be another directory's, before the repair
// changes any WAL file.
func (r *repair) copyDoubtfulWALs() error {
	ids, err := r.x.shardIDs()
	if err != nil {
		return err
	}
	for _, id := range ids {
		claim, err := r.x.claimWAL(id)
		if err != nil {
			return err
		}
		if !claim.doubtful {
			continue
		}
		target, err := filepath.EvalSymlinks(r.x.path(format.ShardDir(id), format.WALFolder))
		if err == nil {
			target, err = newPlacement(r.x.dir, filepath.Dir(target), id, unknownIncarnation).place()
		}
		if err != nil {
			return fmt.Errorf("engine: copy the write-ahead log of shard %d: %w", id, err)
		}
		r.did("copied the write-ahead log of shard %d to %s, because another data directory may use it", id, target)
	}
	return nil
}

// replaceLostWAL makes the engine begin a new write-ahead log in the data directory if the disk of the old one is lost,
// or the old one belongs to another directory. It removes only the link.
// Every log of the shard may lack its last acknowledged records, whatever its checkpoint says. So in a cluster this
// replica must not count as complete.
func (r *repair) replaceLostWAL(c *checker) error {
	for _, link := range slices.Sorted(maps.Keys(c.bad.links)) {
		shard := c.bad.links[link]
		var logs []uint64
		for id, st := range c.logs {
			if st.Shard == shard && !st.dropped {
				logs = append(logs, id)
			}
		}
		if err := format.NoteRepaired(r.x.fs, r.x.dir, logs...); err != nil {
			return err
		}
		if err := r.remove(link); err != nil {
			return err
		}
		r.did("began a new write-ahead log of shard %d in the data directory", shard)
	}
	return nil
}
