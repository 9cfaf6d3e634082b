package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestGoBuildNeedsNoFlags builds the program as go build, go install and go run do without make: it links, and says
// how to get what is left out.
func TestGoBuildNeedsNoFlags(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED with -short: it links the whole program")
	}
	bin := filepath.Join(t.TempDir(), "millrace")
	build := exec.Command("go", "build", "-o", bin, ".")
	flags := "GOFLAGS=-buildvcs=false"
	if strings.Contains(os.Getenv("GOFLAGS"), "-trimpath") {
		flags += " -trimpath" // without it, every package would be compiled again
	}
	build.Env = append(os.Environ(), flags)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	doctor := exec.Command(bin, "doctor", "--measure", "0", "--data-dir", t.TempDir(), "--admin-addr", "127.0.0.1:0", "--kafka-port", "0")
	out, _ := doctor.CombinedOutput() // its exit code is about this machine
	if !strings.Contains(string(out), "-tags uring -ldflags=-checklinkname=0") {
		t.Errorf("doctor does not say how to get io_uring:\n%s", out)
	}
}
