package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
)

// renderProgram returns the licences of a program that links one package of the module lib.test, which has these further files.
func renderProgram(t *testing.T, files map[string]string) (string, error) {
	dir := t.TempDir()
	files["go.mod"] = "module app.test\ngo 1.26.0\nrequire lib.test v1.2.3\nreplace lib.test => ./lib\n"
	files["main.go"] = "package main\nimport _ \"lib.test/copied/hash\"\nfunc main() {}\n"
	files["lib/go.mod"] = "module lib.test\n"
	files["lib/copied/hash/hash.go"] = "package hash\n"
	for name, text := range files {
		must.OK(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o755))
		must.OK(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	parts, err := linked(dir, ".", "amd64")
	must.OK(t, err)
	return render(parts[1:]) // without Go, whose licence the machine may keep elsewhere
}

func TestLicencesAndNoticesOfLinkedPackagesArePrinted(t *testing.T) {
	text, err := renderProgram(t, map[string]string{
		"lib/License.txt": "terms of the module", "lib/NOTICE": "its notice", "lib/copied/COPYING": "terms of copied code",
		"lib/unused/LICENSE": "not linked", "lib/license.go": "package lib // not linked",
	})
	must.OK(t, err)
	for _, want := range []string{"lib.test v1.2.3: License.txt", "terms of the module", "its notice", "terms of copied code"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing from:\n%s", want, text)
		}
	}
	if strings.Contains(text, "not linked") {
		t.Errorf("a file is printed that is not about linked code:\n%s", text)
	}
}

func TestModuleWithoutALicenceIsAnError(t *testing.T) {
	_, err := renderProgram(t, map[string]string{"lib/NOTICE": "a notice", "lib/copied/LICENSE": "covers only a part"})
	if err == nil || !strings.Contains(err.Error(), "lib.test v1.2.3 has no licence file") {
		t.Errorf("got %v", err)
	}
}

func TestBrokerHasTheLicencesOfGoAndOfIndirectModules(t *testing.T) {
	parts, err := linked("../..", "./tools/millrace", "arm64")
	must.OK(t, err)
	text, err := render(parts)
	must.OK(t, err)
	for _, want := range []string{"\nGo go1.", "The Go Authors", "\ngithub.com/hashicorp/memberlist v", "\ngithub.com/pawelgaczynski/giouring v"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing", want)
		}
	}
}
