package testseed

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// CompareEffects shows that a refactoring has not changed what a simulation does. effect runs a seed, and returns the hash of its
// effects. The first run records the hashes of n seeds in a file of the directory TEST_EFFECTS, and later runs fail for each seed
// whose hash differs. The test is skipped without that variable.
func CompareEffects(t testing.TB, n int, effect func(seed uint64) uint64) {
	dir := os.Getenv("TEST_EFFECTS")
	if dir == "" {
		t.Skip("make effects runs it")
	}
	var lines []string
	for seed := range Range(t, n) {
		lines = append(lines, fmt.Sprintf("seed %d: %016x", seed, effect(seed)))
	}
	if t.Failed() {
		return
	}
	differences, err := compareRecord(filepath.Join(dir, t.Name()+".txt"), lines, t.Logf)
	if err != nil {
		t.Fatal(err)
	}
	if len(differences) > 0 {
		t.Errorf("%d of %d seeds have other effects than the record:\n%s", len(differences), len(lines), strings.Join(differences, "\n"))
	}
}

// compareRecord returns the lines that a file lacks. It writes the file if there is none.
func compareRecord(file string, lines []string, logf func(string, ...any)) (differences []string, err error) {
	record, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		logf("recording %d seeds in %s", len(lines), file)
		return nil, errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644))
	}
	logf("comparing %d seeds with %s", len(lines), file)
	for _, line := range lines {
		if !strings.Contains(string(record), line+"\n") {
			differences = append(differences, line)
		}
	}
	return differences, err
}
