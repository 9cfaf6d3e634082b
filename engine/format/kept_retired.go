package format

import (
	"os"
	"path/filepath"
	"slices"

	"millrace/engine/disk"
)

// NewestRetired returns the header of the newest retired kept file in a shard's folder that can be read, or the zero value. A checkpoint
// has covered that file, which no WAL file may show any more.
func NewestRetired(fsys disk.FS, shardDir string) WALFileHeader {
	walDir, _ := WALDir(fsys, shardDir)
	names, err := fsys.ReadDir(walDir)
	if err != nil {
		return WALFileHeader{} // what cannot be read proves nothing
	}
	inWAL := KeptWALFiles(names)
	names, _ = fsys.ReadDir(filepath.Join(shardDir, KeptFolder))
	b := make([]byte, BlockSize)
	for _, n := range slices.Backward(KeptNumbers(names)) {
		if inWAL[n] != "" {
			continue
		}
		f, err := fsys.OpenFile(filepath.Join(shardDir, KeptFolder, KeptFile(n)), os.O_RDONLY, 0)
		if err != nil {
			continue
		}
		err = ReadFull(f, b, 0)
		_ = f.Close() // nothing was written
		if h, ok, _ := ParseWALFileHeader(b); ok && err == nil {
			return h
		}
	}
	return WALFileHeader{}
}

// ReplayGeneration returns the generation above which a WAL file must be to have commit lsn and all that follow, or 0. A retired file
// that begins above lsn is no gap if a recovery has written the commits before it again, to a newer file.
func ReplayGeneration(retired WALFileHeader, lsn uint64) uint64 {
	if retired.FirstLSN > lsn {
		return retired.Generation
	}
	return 0
}
