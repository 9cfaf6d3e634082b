package systemd

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"millrace/internal/testkit/must"
)

// underFilter is the first argument with which the test binary installs a filter and executes another program.
const underFilter = "under-filter"

func TestMain(m *testing.M) {
	if len(os.Args) > 3 && os.Args[1] == underFilter {
		fmt.Fprintln(os.Stderr, execute(os.Args[2], os.Args[3:]))
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// execute replaces this process by a command under a filter. It returns only if that fails.
func execute(encoded string, command []string) error {
	var filter []unix.SockFilter
	if err := json.Unmarshal([]byte(encoded), &filter); err != nil {
		return err
	}
	runtime.LockOSThread() // only this thread gets the filter
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if _, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(&program))); errno != 0 {
		return fmt.Errorf("install the filter: %w", errno)
	}
	return unix.Exec(command[0], command, os.Environ())
}

// sandbox is what a unit allows.
type sandbox struct {
	calls    map[string]bool
	families []string
}

// sandboxOf reads a unit. It skips the test if systemd cannot be asked for its groups.
func sandboxOf(t *testing.T, unit string) sandbox {
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		t.Skip("SKIPPED: the units' system call filter is not tested, because systemd-analyze is missing (package systemd)")
	}
	listing, err := exec.Command("systemd-analyze", "syscall-filter").Output()
	must.OK(t, err)
	groups, group := map[string][]string{}, ""
	for line := range strings.Lines(string(listing)) {
		switch name := strings.TrimSpace(line); {
		case line[0] == '@':
			group = name
		case name != "" && name[0] != '#':
			groups[group] = append(groups[group], name)
		}
	}
	s := sandbox{calls: map[string]bool{}, families: setting(t, unit, "RestrictAddressFamilies")}
	for names := append(setting(t, unit, "SystemCallFilter"), "@default"); len(names) > 0; names = names[1:] {
		s.calls[names[0]] = true
		names = append(names, groups[names[0]]...)
	}
	return s
}

// setting returns the words of all assignments of a list in a unit.
func setting(t *testing.T, unit, name string) (words []string) {
	text, err := os.ReadFile(unit)
	must.OK(t, err)
	for line := range strings.Lines(string(text)) {
		if value, ok := strings.CutPrefix(line, name+"="); ok {
			words = append(words, strings.Fields(value)...)
		}
	}
	if len(words) == 0 || strings.Contains(strings.Join(words, ""), "~") {
		t.Fatalf("%s of %s is not a list of what is allowed: %q", name, unit, words)
	}
	return words
}

// callNumbers returns the system calls of this architecture by name, from the source of package unix.
func callNumbers(t *testing.T) map[string]uint32 {
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "golang.org/x/sys").Output()
	must.OK(t, err)
	source, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(dir)), "unix", "zsysnum_linux_"+runtime.GOARCH+".go"))
	must.OK(t, err)
	numbers := map[string]uint32{}
	for _, match := range regexp.MustCompile(`SYS_(\w+) += (\d+)`).FindAllStringSubmatch(string(source), -1) {
		n, err := strconv.ParseUint(match[2], 10, 32)
		must.OK(t, err)
		numbers[strings.ToLower(match[1])] = uint32(n)
	}
	return numbers
}

// wrapper returns the beginning of a command line that runs a program in the sandbox. denial is the filter's result for all
// that is not allowed.
func (s sandbox) wrapper(t *testing.T, denial uint32) []string {
	const number, firstArgument = 0, 16 // offsets in struct seccomp_data, little endian
	var filter []unix.SockFilter
	load := func(offset uint32) {
		filter = append(filter, unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset})
	}
	end := func(result uint32) {
		filter = append(filter, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: result})
	}
	allow := func(value uint32) {
		filter = append(filter, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: value, Jf: 1})
		end(unix.SECCOMP_RET_ALLOW)
	}
	load(number)
	for name, n := range callNumbers(t) {
		if s.calls[name] && name != "socket" {
			allow(n)
		}
	}
	if s.calls["socket"] {
		filter = append(filter, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_SOCKET, Jt: 1})
		end(denial)
		load(firstArgument)
		for _, family := range s.families {
			allow(map[string]uint32{"AF_UNIX": unix.AF_UNIX, "AF_INET": unix.AF_INET, "AF_INET6": unix.AF_INET6, "AF_NETLINK": unix.AF_NETLINK}[family])
		}
	}
	end(denial)
	encoded, err := json.Marshal(filter)
	must.OK(t, err)
	self, err := os.Executable()
	must.OK(t, err)
	return []string{self, underFilter, string(encoded)}
}
