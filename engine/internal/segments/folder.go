package segments

// FolderLost reports whether the log's folder has been made, and is missing. It takes the write lock only if the folder is missing.
func (l *List) FolderLost() bool {
	missing := func() bool {
		_, err := l.store.o.FS.Stat(l.dir)
		return isMissing(err)
	}
	if !missing() {
		return false
	}
	l.writeMu.Lock()
	defer l.writeMu.Unlock()
	return l.dirMade && !l.Dropped && missing()
}
