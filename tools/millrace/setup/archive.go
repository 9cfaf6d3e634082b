package setup

import (
	"archive/tar"
	"bytes"
	"os"
	"time"
)

// member is a file of an archive.
type member struct{ name, text string }

// writeArchive writes an archive whose files belong to root, and can be read by a group.
func writeArchive(path, group string, now time.Time, members ...member) error {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, m := range members {
		// tar warns of times in the future, and the other machine's clock may be behind.
		h := &tar.Header{Name: m.name, Size: int64(len(m.text)), Mode: 0o640, Uname: "root", Gname: group, ModTime: now.Add(-time.Hour)}
		if err := w.WriteHeader(h); err != nil {
			return err
		}
		if _, err := w.Write([]byte(m.text)); err != nil {
			return err
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	return os.WriteFile(path, b.Bytes(), 0o600)
}
