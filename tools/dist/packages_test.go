package main

import (
	"archive/tar"
	"compress/gzip"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/files"

	"millrace/internal/testkit/must"
)

var (
	markdownCode = regexp.MustCompile("(?s:```.*?```)|`[^`\n]*`")
	relativeLink = regexp.MustCompile(`\]\(([^):#]+)(?:#[^)]*)?\)`)
)

// smallRelease returns a release of this source tree with a placeholder for the binary.
func smallRelease(t *testing.T) *release {
	bin := filepath.Join(t.TempDir(), "millrace")
	must.OK(t, os.WriteFile(bin, []byte("binary"), 0o755))
	return &release{version: "1.0.0", root: "../..", out: t.TempDir(), bins: map[string]string{"amd64": bin}, licenses: map[string]string{"amd64": bin}}
}

// packaged returns what a deb or an rpm installs.
func packaged(t *testing.T, format string) files.Contents {
	r, units := smallRelease(t), t.TempDir()
	must.OK(t, r.packagedUnits(units))
	info, err := r.packageInfo(format, "amd64", units)
	must.OK(t, err)
	must.OK(t, nfpm.PrepareForPackager(info, format))
	return info.Contents
}

// wantLiveLinks checks the pages among the files of an archive, whose contents it gets by path.
func wantLiveLinks(t *testing.T, archive string, contents map[string][]byte) {
	t.Helper()
	links := 0
	for name, text := range contents {
		if !strings.HasSuffix(name, ".md") {
			continue
		}
		for _, link := range relativeLink.FindAllSubmatch(markdownCode.ReplaceAll(text, nil), -1) {
			links++
			if _, ok := contents[path.Join(path.Dir(name), string(link[1]))]; !ok {
				t.Errorf("%s of the %s links to %s: add that to manual.txt", name, archive, link[1])
			}
		}
	}
	if links == 0 {
		t.Errorf("the %s has no manual", archive)
	}
}

func TestPackagesHaveAllThatTheManualLinksTo(t *testing.T) {
	for _, format := range []string{"deb", "rpm"} {
		contents := map[string][]byte{}
		for _, c := range packaged(t, format) {
			if c.Source != "" {
				text, err := os.ReadFile(c.Source)
				must.OK(t, err)
				contents[c.Destination] = text
			}
		}
		wantLiveLinks(t, format, contents)
	}
}

func TestTarballHasAllThatTheManualLinksTo(t *testing.T) {
	r := smallRelease(t)
	must.OK(t, r.tarball("amd64"))
	f, err := os.Open(filepath.Join(r.out, r.made[0]))
	must.OK(t, err)
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	must.OK(t, err)
	contents, archive := map[string][]byte{}, tar.NewReader(unzipped)
	for h, err := archive.Next(); err != io.EOF; h, err = archive.Next() {
		must.OK(t, err)
		contents[h.Name], err = io.ReadAll(archive)
		must.OK(t, err)
	}
	wantLiveLinks(t, "tarball", contents)
}

func TestPackagesRotateTheAuditTrail(t *testing.T) {
	for _, format := range []string{"deb", "rpm"} {
		found := false
		for _, c := range packaged(t, format) {
			found = found || c.Destination == "/etc/logrotate.d/millrace" && c.Type == files.TypeConfigNoReplace && c.Mode() == 0o644
		}
		if !found {
			t.Errorf("the %s has no configuration file for logrotate", format)
		}
	}
}

func TestOnlyTheBrokerReadsThePackagedSettings(t *testing.T) {
	for _, format := range []string{"deb", "rpm"} {
		private := 0
		for _, c := range packaged(t, format) {
			if path.Dir(c.Destination) == "/etc/millrace" && c.Mode() == 0o640 && c.FileInfo.Group == "millrace" {
				private++
			}
		}
		if private != 2 {
			t.Errorf("%d files of the %s are private, want server.properties and environment", private, format)
		}
	}
}
