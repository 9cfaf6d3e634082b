package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"time"
)

// completions are the files of tools/completion, with the places below a prefix at which the shells look for them.
var completions = []struct{ from, to string }{
	{"millrace.bash", "share/bash-completion/completions/millrace"},
	{"millrace.zsh", "share/zsh/site-functions/_millrace"},
	{"millrace.fish", "share/fish/vendor_completions.d/millrace.fish"},
}

// tarball packs the binary, its licences, the shell completions, the manual, the units and the monitoring files under one folder.
func (r *release) tarball(arch string) error {
	name := fmt.Sprintf("millrace-%s-linux-%s", r.version, arch)
	manual, err := r.manual()
	if err != nil {
		return err
	}
	return r.compressed(name+".tar.gz", func(t tarWriter) error {
		err := errors.Join(t.file(path.Join(name, "bin/millrace"), r.bins[arch], 0o755), t.file(path.Join(name, licensesName), r.licenses[arch], 0o644))
		for _, c := range completions {
			if err == nil {
				err = t.file(path.Join(name, c.to), filepath.Join(r.root, "tools/completion", c.from), 0o644)
			}
		}
		for _, from := range manual {
			if err == nil {
				err = t.file(path.Join(name, from), filepath.Join(r.root, from), 0o644)
			}
		}
		return err
	})
}

// chart packs the Helm chart as helm package does.
func (r *release) chart() error {
	return r.compressed("millrace-chart-"+r.version+".tgz", func(t tarWriter) error {
		return t.tree("", filepath.Join(r.root, "tools/helm"), "millrace")
	})
}

// compressed makes one of the archives, a tar file with gzip.
func (r *release) compressed(name string, fill func(tarWriter) error) error {
	return r.create(name, func(w io.Writer) error {
		z := gzip.NewWriter(w)
		t := tarWriter{tar.NewWriter(z), r.time}
		return errors.Join(fill(t), t.Close(), z.Close())
	})
}

// tarWriter writes files that belong to root and have one time.
type tarWriter struct {
	*tar.Writer
	time time.Time
}

func (t tarWriter) file(name, from string, mode int64) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if err := t.WriteHeader(&tar.Header{Name: name, Mode: mode, Size: info.Size(), ModTime: t.time, Format: tar.FormatPAX}); err != nil {
		return err
	}
	_, err = io.Copy(t, f)
	return err
}

// tree writes a file, or all files under a folder, of root to the same place under prefix.
func (t tarWriter) tree(prefix, root, from string) error {
	return filepath.WalkDir(filepath.Join(root, from), func(file string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		name, err := filepath.Rel(root, file)
		if err != nil {
			return err
		}
		return t.file(path.Join(prefix, filepath.ToSlash(name)), file, 0o644)
	})
}
