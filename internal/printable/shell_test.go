package printable

import (
	"os/exec"
	"strings"
	"testing"
)

func TestBashPassesTheValueOfAFlagOnUnchanged(t *testing.T) {
	script, want := `printf '%s\0'`, ""
	for _, value := range []string{"shop-1", "", "two words", "it's", "$HOME `echo` $(echo) *", "-x", "a\nb'\\", "\x1b[31m1", "\xff", "größe", "~", "a\u202eb"} {
		flag := ShellFlag("--id", value)
		if Escape(flag) != flag {
			t.Errorf("%q cannot be printed", flag)
		}
		separator := "\x00"
		if strings.HasPrefix(value, "-") {
			separator = "="
		}
		script, want = script+" "+flag, want+"--id"+separator+value+"\x00"
	}
	if got, err := exec.Command("bash", "-c", script).Output(); err != nil || string(got) != want {
		t.Errorf("got %q, %v\nwant %q", got, err, want)
	}
}
