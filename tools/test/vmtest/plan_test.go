package main

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestSelectionOfScenarios(t *testing.T) {
	for _, c := range []struct {
		pattern string
		full    bool
		want    []string
	}{
		{"", false, []string{"6.1/xfs-4096", "6.1/ext4-512", "6.12/ext4-4096", "6.12/xfs-512"}},
		{"power", false, nil},
		{"power|16k/", true, []string{"arm64-16k/xfs-4096", "power/cuts", "power/control"}},
	} {
		var got []string
		for _, m := range selectScenarios(plan(), regexp.MustCompile(c.pattern), c.full) {
			for _, s := range m.scenarios {
				got = append(got, m.name+"/"+s.name)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%q with full=%v selects %v, want %v", c.pattern, c.full, got, c.want)
		}
	}
}

// Only the full run executes the manual's commands, so this test notices sooner if the page and the scenarios diverge.
func TestTheManualHasTheCommandsThatTheServerRuns(t *testing.T) {
	commands, err := setupCommands("../../../" + manualPage)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{`"$A"`, `"$B"`, "log.dirs=" + homeDir + "," + secondDir, serverConfig} {
		if !strings.Contains(commands, want) {
			t.Errorf("the commands lack %s:\n%s", want, commands)
		}
	}
	if err := execute(exec.Command("sh", "-nc", commands)); err != nil {
		t.Error(err)
	}
}

func TestMetricsAreSummedByNameAndLabel(t *testing.T) {
	m := metrics(`# TYPE millrace_log_dir_online gauge
millrace_log_dir_online{dir="/a b"} 1
millrace_log_dir_online{dir="/c"} 2
millrace_log_dir_online_total 4
`)
	if all, one, bare := m.sum("log_dir_online", ""), m.sum("log_dir_online", "/c"), m.sum("log_dir_online_total", ""); all != 3 || one != 2 || bare != 4 {
		t.Errorf("the sums are %v, %v and %v, want 3, 2 and 4", all, one, bare)
	}
}

func TestOnlyTheRingsPagesAreCounted(t *testing.T) {
	const smaps = `7f00-7f10 rw-p 00000000 00:00 0
Rss: 8192 kB
VmFlags: rd wr mr mw me ac hg
7f10-7f20 rw-p 00000000 00:00 0
VmFlags: rd wr mr mw me nr hg
7f20-7f30 rw-p 00000000 00:00 0
VmFlags: rd wr mr mw me ac
`
	const numaMaps = `7f00 prefer:1 anon=2048 N0=512 N1=1536 kernelpagesize_kB=4
7f10 default anon=7 N0=7 kernelpagesize_kB=4
7f20 default anon=9 N1=9 kernelpagesize_kB=4
`
	if got := ringPages(smaps, numaMaps); got != [2]int{512, 1536} {
		t.Errorf("the ring has %v pages", got)
	}
}
