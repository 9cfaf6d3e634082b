package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb" // formats register themselves
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm"
)

// pack makes a deb or an rpm.
func (r *release) pack(format, arch string) error {
	units, err := os.MkdirTemp("", "millrace-units")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(units) }()
	if err := r.packagedUnits(units); err != nil {
		return err
	}
	info, err := r.packageInfo(format, arch, units)
	if err != nil {
		return err
	}
	packager, err := nfpm.Get(format)
	if err != nil {
		return err
	}
	return r.create(packager.ConventionalFileName(info), func(w io.Writer) error { return packager.Package(info, w) })
}

// packageInfo describes a package: what package.yaml says, and the manual. units is the directory that packagedUnits has filled.
func (r *release) packageInfo(format, arch, units string) (*nfpm.Info, error) {
	text, err := os.ReadFile(filepath.Join(r.root, "tools/dist/package.yaml"))
	if err != nil {
		return nil, err
	}
	values := map[string]string{"VERSION": r.version, "ARCH": arch, "BINARY": r.bins[arch], "LICENSES": r.licenses[arch], "ROOT": r.root, "UNITS": units}
	config, err := nfpm.Parse(strings.NewReader(os.Expand(string(text), func(name string) string { return values[name] })))
	if err != nil {
		return nil, err
	}
	info, err := config.Get(format)
	if err != nil {
		return nil, err
	}
	info.MTime = r.time
	manual, err := r.manual()
	if err != nil {
		return nil, err
	}
	for _, file := range manual {
		info.Contents = append(info.Contents, &files.Content{
			Source: filepath.Join(r.root, file), Destination: "/" + docDir + file, FileInfo: &files.ContentFileInfo{Mode: 0o644},
		})
	}
	return nfpm.WithDefaults(info), nil
}

// packagedUnits writes the systemd units as a package installs them: with its paths, and without the head that says how to
// install by hand.
func (r *release) packagedUnits(to string) error {
	from, err := filepath.Glob(filepath.Join(r.root, "tools/systemd/*.service"))
	if err != nil {
		return err
	}
	for _, file := range from {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		_, unit, found := strings.Cut(string(text), "\n[Unit]\n")
		if !found {
			return fmt.Errorf("%s has no section [Unit]", file)
		}
		unit = "[Unit]\n" + strings.ReplaceAll(unit, "/usr/local/", "/usr/")
		if err := os.WriteFile(filepath.Join(to, filepath.Base(file)), []byte(unit), 0o644); err != nil {
			return err
		}
	}
	return nil
}
