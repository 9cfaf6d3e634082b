package debian

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// ErrUnavailable means that the mirror is unknown, cannot be reached, or lacks a package.
var ErrUnavailable = errors.New("the packages of Debian cannot be had")

const keyring = "/usr/share/keyrings/debian-archive-keyring.gpg"

// Archive is a Debian mirror with a local cache.
type Archive struct {
	Mirror string // empty: the one in this machine's apt sources
	Cache  string // a directory
}

func (a Archive) mirror(ctx context.Context) (string, error) {
	if a.Mirror != "" {
		return a.Mirror, nil
	}
	targets, err := output(ctx, "", "apt-get", "indextargets", "--no-release-info", "--format", "$(REPO_URI) $(RELEASE) $(COMPONENT)")
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return findMirror(targets)
}

// findMirror returns the first source that has the component main of a Debian release. A line of targets has the
// address, the suite and the component of a source.
func findMirror(targets string) (string, error) {
	releases := []string{"bullseye", "bookworm", "trixie", "forky", "oldstable", "stable", "testing", "unstable", "sid"}
	for line := range strings.Lines(targets) {
		// Other vendors also call their suites stable, so the address must name Debian.
		if f := strings.Fields(line); len(f) == 3 && strings.Contains(f[0], "debian") && slices.Contains(releases, f[1]) && f[2] == "main" {
			return f[0], nil
		}
	}
	return "", fmt.Errorf("%w: apt's sources have no Debian mirror; name one with -mirror", ErrUnavailable)
}

// cached returns a directory of the cache, which fill has filled in this run or an earlier one. A different recipe
// gives a different directory. The directory appears only when it is complete.
func (a Archive) cached(name string, recipe []string, fill func(dir string) error) (string, error) {
	sum := sha256.Sum256([]byte(strings.Join(recipe, "\n")))
	dir := filepath.Join(a.Cache, fmt.Sprintf("%s-%x", name, sum[:4]))
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	if err := os.MkdirAll(a.Cache, 0o755); err != nil {
		return "", err
	}
	partial, err := os.MkdirTemp(a.Cache, "partial-")
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(partial) }()
	if err := fill(partial); err != nil {
		return "", err
	}
	if err := os.Rename(partial, dir); err != nil && !errors.Is(err, os.ErrExist) { // another run may have been faster
		return "", err
	}
	return dir, nil
}

// apt is a state of apt for one suite and architecture, separate from that of the machine.
type apt struct{ dir string }

// The machine's hooks are cleared, because they work on the machine's own caches.
const aptConf = `Dir::Etc::sourcelist "%[1]s/sources.list";
Dir::Etc::sourceparts "-";
Dir::State::lists "%[1]s/lists";
Dir::State::status "/dev/null";
Dir::Cache "%[1]s";
APT::Architecture "%[2]s";
APT::Sandbox::User "root";
APT::Update::Error-Mode "any";
Acquire::Languages "none";
Acquire::IndexTargets::deb::DEP-11::DefaultEnabled "false";
#clear APT::Architectures;
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
`

// openApt fetches the list of packages into dir.
func (a Archive) openApt(ctx context.Context, dir, suite, arch string) (apt, error) {
	mirror, err := a.mirror(ctx)
	if err != nil {
		return apt{}, err
	}
	if err := errors.Join(
		os.MkdirAll(filepath.Join(dir, "lists/partial"), 0o755),
		os.WriteFile(filepath.Join(dir, "apt.conf"), fmt.Appendf(nil, aptConf, dir, arch), 0o644),
		os.WriteFile(filepath.Join(dir, "sources.list"), fmt.Appendf(nil, "deb [arch=%s signed-by=%s] %s %s main\n", arch, keyring, mirror, suite), 0o600),
	); err != nil {
		return apt{}, err
	}
	_, err = apt{dir}.run(ctx, "apt-get", "update")
	return apt{dir}, err
}

func (a apt) run(ctx context.Context, program string, args ...string) (string, error) {
	out, err := output(ctx, a.dir, program, append([]string{"-c", "apt.conf", "-q"}, args...)...)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return out, nil
}

// output runs a program in dir and returns its standard output. An error has its standard error.
func output(ctx context.Context, dir, program string, args ...string) (string, error) {
	var stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stderr, cmd.Env = dir, &stderr, append(os.Environ(), "LC_ALL=C")
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", program, err, bytes.TrimSpace(stderr.Bytes()))
	}
	return string(out), nil
}
