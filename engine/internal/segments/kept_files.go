package segments

import (
	"path/filepath"
	"sync/atomic"

	"millrace/engine/format"
)

// KeptFiles reads the kept files of one WAL. The WAL's owner creates, writes and deletes them.
type KeptFiles struct {
	store     *Store
	dir       string
	fileBytes int64

	// CachedBelow is the lowest number of a file that must not be read through the page cache, because it may be written.
	CachedBelow atomic.Uint64
	reads       keptReads
}

// NewKeptFiles returns the reader of a folder whose files have about fileBytes each.
func (s *Store) NewKeptFiles(dir string, fileBytes int64) *KeptFiles {
	return &KeptFiles{store: s, dir: dir, fileBytes: fileBytes, reads: newKeptReads()}
}

// Dir is the folder of the files.
func (k *KeptFiles) Dir() string { return k.dir }

// Path is the path of a file.
func (k *KeptFiles) Path(number uint64) string { return filepath.Join(k.dir, format.KeptFile(number)) }

// Forget closes the descriptors and the mapping of a file, each after its last use.
func (k *KeptFiles) Forget(number uint64) {
	key := fileKey{kept: k, number: number}
	k.store.files.forgetKey(key)
	k.store.o.Memory.unmap(func(m *mapping) bool { return m.key == key })
}

// OpenToCache lets readers use the page cache for the files below a number, which are full. It first drops what other programs have
// brought there, which may be zeros from before a write.
func (k *KeptFiles) OpenToCache(below uint64) {
	for n := k.CachedBelow.Load(); n < below; n++ {
		f, err := k.store.files.acquireKept(k, n, true)
		if err == nil {
			err = f.AdviseDontNeed(0, 0)
			f.Release()
		}
		if err != nil && !isMissing(err) {
			return // readers go on without the cache until the next call
		}
		k.CachedBelow.Store(n + 1)
	}
}
