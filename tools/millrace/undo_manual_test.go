package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// undoPage runs the commands of docs/undo.md, with the files that they name in a folder of its own.
type undoPage struct {
	t       *testing.T
	blocks  map[string][]string // by heading
	brokers map[string]string   // by variable
	dir     string
}

func openUndoPage(t *testing.T, cluster localBroker) *undoPage {
	p := &undoPage{t: t, blocks: map[string][]string{}, brokers: map[string]string{"CLUSTER": cluster.kafka}, dir: t.TempDir()}
	for section := range strings.SplitSeq(string(must.Get(os.ReadFile("../../docs/undo.md"))), "\n## ") {
		heading, _, _ := strings.Cut(section, "\n")
		for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)\n```").FindAllStringSubmatch(section, -1) {
			p.blocks[heading] = append(p.blocks[heading], block[1])
		}
	}
	return p
}

// follow runs a block of a section, and returns what it has printed.
func (p *undoPage) follow(heading string, block int) (printed string) {
	p.t.Helper()
	for line := range strings.Lines(p.blocks[heading][block]) {
		printed += p.run(line)
	}
	return printed
}

// run runs a command line, which may end with a redirection.
func (p *undoPage) run(line string) string {
	p.t.Helper()
	out, err := p.try(line)
	if err != nil {
		p.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return out
}

func (p *undoPage) try(line string) (string, error) {
	args := strings.Fields(os.Expand(line, func(name string) string { return p.brokers[name] }))[1:]
	for i, arg := range args {
		if strings.HasSuffix(arg, ".json") || strings.HasSuffix(arg, ".txt") {
			args[i] = filepath.Join(p.dir, arg)
		}
		if name, isClientFile := strings.CutSuffix(arg, ".properties"); isClientFile {
			args[i] = filepath.Join(p.dir, arg)
			must.OK(p.t, os.WriteFile(args[i], []byte("bootstrap.servers="+p.brokers[strings.ToUpper(name)]), 0o600))
		}
	}
	var out, notes bytes.Buffer
	root, saveTo := newRootCommand(), ""
	switch n := len(args) - 2; args[n] {
	case "<":
		root.SetIn(bytes.NewReader(must.Get(os.ReadFile(args[n+1]))))
		args = args[:n]
	case ">":
		args, saveTo = args[:n], args[n+1]
	}
	if !strings.Contains(line, " -b ") && !strings.Contains(line, " --command-config ") {
		args = append(args, "-b", p.brokers["CLUSTER"])
	}
	root.SetArgs(args)
	root.SetOut(&out)
	root.SetErr(&notes)
	err := root.ExecuteContext(p.t.Context())
	if saveTo != "" {
		must.OK(p.t, os.WriteFile(saveTo, out.Bytes(), 0o600))
	}
	return out.String() + notes.String(), err
}

// await waits until the output of a command matches a pattern.
func (p *undoPage) await(line, pattern string) {
	p.t.Helper()
	eventually.NoError(p.t, line, func() error {
		out, err := p.try(line)
		if err == nil && !regexp.MustCompile(pattern).MatchString(out) {
			err = fmt.Errorf("no match for %s in:\n%s", pattern, out)
		}
		return err
	})
}

// fill writes the topics of the page. The group billing has read some of their records.
func (p *undoPage) fill() {
	p.run("millrace topic create orders --partitions 1 --config retention.ms=999999999")
	p.run("millrace produce orders gone a b c")
	p.run("millrace topic trim orders --before 1")
	p.run("millrace topic create payments --partitions 1")
	p.run("millrace produce payments x y z")
	p.run("millrace group reset-offsets billing --topic orders --topic payments --to 2 --execute")
}

// restoreOrders deletes the topic, lets a producer create it again, and follows the page.
func (p *undoPage) restoreOrders() {
	p.run("millrace topic delete orders")
	p.run("millrace topic create orders --partitions 1")
	p.run("millrace produce orders newer")
	p.follow("# Undo a mistake", 0)
	p.run("millrace group reset-offsets billing --topic payments --to 1 --execute")
	if out := p.follow("A deleted topic", 0); !strings.Contains(out, "a topic of this name exists here") {
		p.t.Fatal(out)
	}
	p.follow("A deleted topic", 1)
	p.follow("A deleted topic", 2)
	p.await(`millrace consume orders --from start -e -f %o=%v,`, `^1=a,2=b,3=c,4=newer,`)
	p.await("millrace config get topic:orders", "999999999")
	p.await("millrace group describe billing", `(?s)orders +0 +2 .*payments +0 +1 `)
}

func TestUndoPageWritesKeysBackToTheirPartitions(t *testing.T) {
	t.Parallel()
	p := openUndoPage(t, startLocalBroker(t, t.TempDir()))
	p.run("millrace topic create orders --partitions 1")
	const keys = "a:1 b:1 c:1 d:1 e:1 f:1"
	p.run("millrace produce orders --key-separator : " + keys)
	p.follow("A deleted topic", 1)
	eventually.NoError(t, "restore", func() error {
		_, err := p.try("millrace topic create orders --partitions 6")
		return err
	})
	p.run("millrace produce orders --key-separator : " + keys)
	block := p.blocks["A deleted topic"][2]
	p.run(block[strings.Index(block, "millrace produce"):])
	places := regexp.MustCompile(`[a-f]@\d`).FindAllString(p.run("millrace consume orders --from start -e -f %k@%p,"), -1)
	if slices.Sort(places); len(places) != 12 || len(slices.Compact(slices.Clone(places))) != 6 {
		t.Errorf("the keys are in the partitions %v", places)
	}
}

func TestUndoPageWithABackup(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a switch")
	}
	t.Parallel()
	dir, copied := t.TempDir(), t.TempDir()
	live := startLocalBroker(t, dir)
	openUndoPage(t, live).fill()
	live.stop()
	must.OK(t, os.CopyFS(copied, os.DirFS(dir)))
	p := openUndoPage(t, startLocalBroker(t, dir))
	p.brokers["BACKUP"] = startLocalBroker(t, copied).kafka
	p.restoreOrders()
	p.await(`millrace consume orders -b $BACKUP --from start -e -f %v,`, `^a,b,c,($|[^n])`)

	p.follow("A wrong reset", 0)
	p.await("millrace group describe billing", `(?s)orders +0 +2 .*payments +0 +1 `)

	p.run("millrace config set topic:payments retention.ms=3600")
	p.run("millrace topic trim payments --before end") // as retention does within five minutes
	if out := p.follow("A low retention", 0); !strings.Contains(out, "deleted before") {
		t.Errorf("the lost records are not named:\n%s", out)
	}
	p.follow("A low retention", 1)
	p.await(`millrace consume payments-old --from start -e -f %v,`, `^x,y,z,`)

	p.follow("# Undo a mistake", 0)
	if out, err := p.try("millrace topic delete payments"); err == nil {
		t.Errorf("a topic can still be deleted: %s", out)
	}
}

func TestUndoPageWithAStandby(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for a switch")
	}
	t.Parallel()
	p := openUndoPage(t, startLocalBroker(t, t.TempDir()))
	p.brokers["STANDBY"] = startLocalBroker(t, t.TempDir()).kafka
	p.brokers["BACKUP"] = p.brokers["STANDBY"]
	p.fill()
	p.follow("A backup without a stop", 0)
	p.await(`millrace consume orders -b $STANDBY --from start -e -f %v,`, `^a,b,c,`)
	p.await("millrace group describe billing -b $STANDBY", `orders +0 +2 `)
	p.restoreOrders()
	p.follow("A backup without a stop", 1)
	p.await(`millrace consume orders -b $STANDBY --from start -e -f %o=%v,`, `^1=a,2=b,3=c,4=newer,`)
}
