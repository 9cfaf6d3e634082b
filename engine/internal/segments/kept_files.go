package segments

import (
	"path/filepath"

	"millrace/engine/format"
)

// KeptFiles reads the kept files of one WAL. The WAL's owner creates, writes and deletes them.
type KeptFiles struct {
	store *Store
	dir   string
}

// NewKeptFiles returns the reader of a folder.
func (s *Store) NewKeptFiles(dir string) *KeptFiles { return &KeptFiles{store: s, dir: dir} }

// Dir is the folder of the files.
func (k *KeptFiles) Dir() string { return k.dir }

// Path is the path of a file.
func (k *KeptFiles) Path(number uint64) string { return filepath.Join(k.dir, format.KeptFile(number)) }

// Forget closes the descriptor of a file after its last use, and drops what was read from it.
func (k *KeptFiles) Forget(number uint64) {
	k.store.files.forgetKey(fileKey{keptKey: keptKey{k, number}})
	k.store.o.Memory.forget(keptKey{k, number})
}
