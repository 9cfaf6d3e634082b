package main

import (
	_ "embed"
	"io/fs"
	"os"
	"strings"
)

// manualPaths lists the manual and all that it links to, as files and whole directories of the source tree. They keep
// their places in every archive, so that the links work. make install reads the same list.
//
//go:embed manual.txt
var manualPaths string

// manual returns the files of manualPaths, by their paths below the root.
func (r *release) manual() (files []string, err error) {
	for path := range strings.FieldsSeq(manualPaths) {
		err := fs.WalkDir(os.DirFS(r.root), path, func(file string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				files = append(files, file)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}
