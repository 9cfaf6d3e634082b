package connect

import (
	"path/filepath"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/tools/millrace/cli"
)

// IsHome reports whether a path has a broker's metadata. Unlike dirs.FindHome it does not need an intact meta file.
func IsHome(path string) bool {
	m, _ := ReadIdentity(path) // zero after an error
	return IsFormedHome(m) || cli.Exists(filepath.Join(path, "raft")) || cli.Exists(filepath.Join(path, format.TableName))
}

// ReadIdentity reads the meta file of a directory, or else its copy.
func ReadIdentity(dir string) (format.Meta, error) {
	m, err := format.ReadMeta(disk.OS(), filepath.Join(dir, format.MetaName))
	if err == nil {
		return m, nil
	}
	if m, copyErr := format.ReadMeta(disk.OS(), filepath.Join(dir, format.MetaCopyName)); copyErr == nil {
		return m, nil
	}
	return format.Meta{}, err
}

// IsFormedHome reports whether a meta file is that of a node's home directory which belongs to a cluster.
func IsFormedHome(m format.Meta) bool { return m.ClusterID != "" && m.Home == format.ID{} }
