package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTestsThatDependOnShortAreFound(t *testing.T) {
	const others = "package p\nfunc TestA() { helper() }\nfunc FuzzB() { x.seeds() }\nfunc TestC() { run(table) }\nfunc BenchmarkD() { helper() }\n"
	for source, want := range map[string]string{
		"func helper() {}":                                                    "",
		"func TestE() { testing.Short() }":                                    "TestE",
		"func helper() { history.Short() }":                                   "",
		"func helper() { deep() }\nfunc deep() { helper(); testing.Short() }": "TestA",
		"func (w world) seeds() { testing.Short() }":                          "FuzzB",
		"var table = []func() bool{testing.Short}":                            "TestC",
		"func TestMain() { testing.Short() }":                                 "FuzzB TestA TestC",
	} {
		dir := directory(t, map[string]string{"a_test.go": others, "b_test.go": "package p\n" + source})
		if got, err := longTests(dir); err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: got %v (%v), want %q", source, got, err, want)
		}
	}
}

func TestShortOutsideOfTestFilesIsRefused(t *testing.T) {
	dir := directory(t, map[string]string{"a.go": "package p\nfunc Skip() { testing.Short() }"})
	if got, err := longTests(dir); err == nil {
		t.Errorf("got %v and no error", got)
	}
}

func directory(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
