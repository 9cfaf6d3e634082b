package offline

import (
	"errors"
	"fmt"
	"io/fs"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// This file finds the identity of a directory whose meta file is lost. The copy of the meta file has everything that
// does not change, and the generations of segments give the incarnation. Without a copy, the checkpoints still have the
// directory's id, and the user must give the number of the node.

// unknownNode is the NodeID of a directory that has lost both files.
const unknownNode = -1

// ErrNoDataDirectory says that a directory exists, but no broker has used it.
var ErrNoDataDirectory = errors.New("is not a data directory: it has no meta file")

var errForeignMeta = errors.New("of another directory than the checkpoints")

// identify sets meta, metaErr and copyErr. It fails if no file has the directory's id.
func (x *inspector) identify() error {
	ids, err := x.checkpointIDs()
	if err != nil {
		return err
	}
	read := func(name string) (format.Meta, error) {
		m, err := format.ReadMeta(x.fs, x.path(name))
		if err == nil && len(ids) > 0 && !ids[m.DirectoryID] {
			err = errForeignMeta
		}
		return m, err
	}
	var copied format.Meta
	x.meta, x.metaErr = read(format.MetaName)
	copied, x.copyErr = read(format.MetaCopyName)
	switch {
	case x.metaErr == nil:
	case errors.Is(x.metaErr, format.ErrLaterVersion), errors.Is(x.copyErr, format.ErrLaterVersion):
		return fmt.Errorf("engine: %s: %w", x.dir, format.ErrLaterVersion)
	case x.copyErr == nil:
		x.meta = copied
	case len(ids) == 1:
		x.meta = format.Meta{Format: format.MetaVersion, Features: format.KnownFeatures, NodeID: unknownNode}
		for id := range ids {
			x.meta.DirectoryID = id
		}
	case errors.Is(x.metaErr, fs.ErrNotExist) && errors.Is(x.copyErr, fs.ErrNotExist):
		return fmt.Errorf("engine: %s %w", x.dir, ErrNoDataDirectory)
	default:
		return fmt.Errorf("engine: %s: %w, and no other file has the directory's id", x.path(format.MetaName), x.metaErr)
	}
	return nil
}

// checkpointIDs returns the ids of the directories that the checkpoints belong to. It is one id unless files were mixed up.
func (x *inspector) checkpointIDs() (map[format.ID]bool, error) {
	shards, err := x.shardIDs()
	if err != nil {
		return nil, err
	}
	ids := make(map[format.ID]bool)
	for _, shard := range shards {
		cp, err := x.readCheckpoint(shard)
		if err != nil {
			return nil, err
		}
		if cp != nil && cp.head.DirectoryID != (format.ID{}) {
			ids[cp.head.DirectoryID] = true
		}
	}
	return ids, nil
}

// identity verifies meta and its copy.
func (c *checker) identity() {
	for _, f := range []struct {
		name string
		err  error
	}{{format.MetaName, c.x.metaErr}, {format.MetaCopyName, c.x.copyErr}} {
		path := c.x.path(f.name)
		switch {
		case f.err == nil:
		case !errors.Is(f.err, fs.ErrNotExist):
			c.problem(path, -1, "%v", f.err)
			c.bad.unusable[path] = true
		case f.name == format.MetaName:
			c.problem(path, -1, "the file is missing")
		default:
			c.note(path, -1, "the file is missing: the next start writes it")
		}
	}
}

// isLater reports whether a segment's generation is of a later incarnation than the directory's. Without a meta file
// this is unknown, and the latest generation gives the incarnation.
func (c *checker) isLater(generation uint64) bool {
	incarnation := generation >> format.GenerationBits
	c.incarnation = max(c.incarnation, incarnation)
	return c.x.metaErr == nil && incarnation > c.x.meta.Incarnation
}

// writeMeta replaces a damaged or lost meta file.
func (r *repair) writeMeta(c *checker) error {
	if r.x.metaErr == nil {
		return nil
	}
	r.x.meta.Incarnation = c.incarnation
	if err := disk.WriteFileAtomic(r.x.fs, r.x.path(format.MetaName), r.x.meta.Encode()); err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	r.did("wrote %s again, for node %d", format.MetaName, r.x.meta.NodeID)
	return nil
}
