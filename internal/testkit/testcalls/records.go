package testcalls

import (
	"embed"
	"encoding/hex"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
)

//go:embed testdata
var testdata embed.FS

// record is one message as a release has encoded it.
type record struct {
	path   string
	body   []byte
	fields []string
}

// records returns the records of a message, of which there is at least one. If TEST_RECORD_CALLS names a directory that lacks the
// message, the result of today is stored there and returned too.
func records(t testing.TB, method uint16, name string, today func() record) (all []record) {
	t.Helper()
	file := fmt.Sprintf("%d-%s.txt", method, name)
	for _, path := range must.Get(fs.Glob(testdata, "testdata/*/"+file)) {
		lines := strings.Split(strings.TrimSuffix(string(must.Get(testdata.ReadFile(path))), "\n"), "\n")
		all = append(all, record{"internal/testkit/testcalls/" + path, must.Get(hex.DecodeString(lines[0])), lines[1:]})
	}
	if dir := os.Getenv("TEST_RECORD_CALLS"); dir != "" {
		if _, err := os.Stat(filepath.Join(dir, file)); os.IsNotExist(err) {
			r := today()
			r.path = filepath.Join(dir, file)
			lines := append([]string{hex.EncodeToString(r.body)}, r.fields...)
			must.OK(t, os.MkdirAll(dir, 0o755))
			must.OK(t, os.WriteFile(r.path, []byte(strings.Join(lines, "\n")+"\n"), 0o644))
			all = append(all, r)
		}
	}
	if len(all) == 0 {
		t.Fatalf("no release has the record %s; internal/testkit/testcalls/doc.go says how to add it", file)
	}
	return all
}

// Recorded returns the paths of all records, in the form RELEASE/METHOD-NAME.txt.
func Recorded() []string { return must.Get(fs.Glob(must.Get(fs.Sub(testdata, "testdata")), "*/*.txt")) }
