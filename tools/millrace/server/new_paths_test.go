package server

import (
	"os"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
	"millrace/tools/millrace/cli"
)

// planWithLine returns the plan of a broker whose file has one line.
func planWithLine(t *testing.T, line string) (*plan, error) {
	o := newServerOptions()
	must.OK(t, o.flagSet().Parse([]string{"--config", file(t, line)}))
	return o.plan()
}

func TestMistypedDataDirectoriesAreNotCreated(t *testing.T) {
	root := t.TempDir()
	t.Chdir(root)
	must.OK(t, os.Mkdir("a", 0o755))
	for line, want := range map[string]string{
		"log.dirs=@/a;@/b":            "only commas",
		"log.dirs=@/a/;@/b/":          "only commas",
		"log.dirs=@/a @/b":            "only commas",
		"log.dirs=./a ./b":            "only commas",
		"log.dirs=@/a:@/b":            "only commas",
		"log.dir=@/a;@/b":             "only commas",
		"log.dirs=[@/a, @/b]":         "without brackets",
		`log.dirs="@/a,@/b"`:          "quotes",
		"log.dirs=@/a,@/b # 2 disks":  "comment",
		"log.dirs=@/a,~/b":            "replaces ~",
		"log.dirs=$HOME/a":            "variables",
		"log.dirs=@/${DISK}/a":        "variables",
		"log.dirs=@/{a,b}/data":       "patterns",
		"log.dirs=file://@/a":         "not a URL",
		"log.dirs==@/a":               "second separator",
		"log.dirs=@/a,@/a/b":          "lies inside",
		"log.dirs=@/c/d/,@/c":         "lies inside",
		"millrace.wal.dir=~/fast/wal": "millrace.wal.dir",
	} {
		if _, err := planWithLine(t, strings.ReplaceAll(line, "@", root)); !cli.IsUsage(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %s", line, err, want)
		}
	}
	if made := must.Get(os.ReadDir(root)); len(made) != 1 {
		t.Errorf("the working directory has %v", made)
	}
}

func TestUnusualDataDirectoriesAreAccepted(t *testing.T) {
	root := t.TempDir()
	t.Chdir(root)
	for _, dir := range []string{"a;/b", "~", "$x # y", "outer/inner"} {
		must.OK(t, os.MkdirAll(dir, 0o755))
	}
	for list, warning := range map[string]string{
		"@/a;/b":                        "",
		"~/new":                         "",
		"@/$x # y/new":                  "",
		"@/My Disk (2)/pci-0:1/#1, @/ü": "",
		"@/disk1,@/disk10":              "",
		"@/outer,@/outer/inner":         "is its disk mounted?",
		"@/a,mnt/b":                     "mnt/b is created in the working directory",
	} {
		p, err := planWithLine(t, "log.dirs="+strings.ReplaceAll(list, "@", root))
		if err != nil {
			t.Errorf("%s: %v", list, err)
		} else if said := strings.Join(p.warnings, "\n"); !strings.Contains(said, warning) || warning == "" && strings.Contains(said, "--data-dir") {
			t.Errorf("%s: the warnings are %q", list, said)
		}
	}
}
