package engine

// FolderLost reports whether another program has deleted or moved the log's folder. Open files hide that from readers. It blocks.
func (l *Log) FolderLost() bool { return l.stable.FolderLost() }
