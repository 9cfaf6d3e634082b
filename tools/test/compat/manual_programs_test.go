package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/internal/testkit/must"
)

var (
	// printedProgram matches a block of code whose first line is a comment with the name of its file.
	printedProgram = regexp.MustCompile("(?s)```\\w+\n((?://|#) (\\w+\\.\\w+)\n.*?)```")
	printedCommand = regexp.MustCompile("```sh\nmillrace (.*)\n```")
)

// savePrograms writes the programs of a page of the manual to a new directory.
func savePrograms(t *testing.T, name string) (page, dir string) {
	page, dir = string(must.Get(os.ReadFile("../../../docs/"+name))), t.TempDir()
	for _, m := range printedProgram.FindAllStringSubmatch(page, -1) {
		must.OK(t, os.WriteFile(filepath.Join(dir, m[2]), []byte(m[1]), 0o644))
	}
	return page, dir
}

// runFirstPrograms runs a producer and a consumer of the manual as they are printed, against a new broker. command
// returns the command line that runs a source file.
func runFirstPrograms(t *testing.T, producer, consumer string, command func(source string) []string) {
	page, dir := savePrograms(t, "first-program.md")
	broker := Broker(t, fastGroups...)
	Run(t, time.Minute, nil, "", binary(t), append(strings.Fields(printedCommand.FindStringSubmatch(page)[1]), "-b", broker)...)
	start := func(file string) *exec.Cmd {
		args := command(filepath.Join(dir, file))
		cmd := exec.CommandContext(within(t, javaRun), args[0], args[1:]...)
		cmd.Env = append(os.Environ(), "BOOTSTRAP_SERVERS="+broker)
		return cmd
	}
	if out, err := start(producer).CombinedOutput(); err != nil || strings.Contains(string(out), "not written") {
		t.Fatalf("%s: %v\n%s", producer, err, out)
	}

	var want, got []string
	for i := range 10 {
		want = append(want, fmt.Sprintf("customer-%d: order %d", i%3, i))
	}
	var complaints strings.Builder
	reading := start(consumer)
	reading.Stderr = &complaints
	for lines := startPrinting(t, reading); len(got) < len(want) && lines.Scan(); {
		got = append(got, lines.Text())
	}
	_, _ = reading.Process.Kill(), reading.Wait() // the consumer never ends by itself
	byKey := func(a, b string) int { return strings.Compare(strings.Split(a, ":")[0], strings.Split(b, ":")[0]) }
	slices.SortStableFunc(want, byKey)
	if slices.SortStableFunc(got, byKey); !slices.Equal(got, want) {
		t.Errorf("%s has printed %q\n%s", consumer, got, &complaints)
	}
}

func TestFirstProgramsInJava(t *testing.T) {
	args := java(t)
	runFirstPrograms(t, "Produce.java", "Consume.java", func(source string) []string { return slices.Concat([]string{"java"}, args, []string{source}) })
}

func TestFirstProgramsInPython(t *testing.T) {
	interpreter := python(t, pythonPackages...)
	runFirstPrograms(t, "produce.py", "consume.py", func(source string) []string { return []string{interpreter, source} })
}

func TestFirstProgramsInGo(t *testing.T) {
	need(t, "go")
	runFirstPrograms(t, "produce.go", "consume.go", func(source string) []string {
		Run(t, javaRun, nil, "", "go", "build", "-o", source+".bin", source) // with the franz-go of this module
		return []string{source + ".bin"}
	})
}
