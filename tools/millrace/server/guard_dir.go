package server

import (
	"fmt"
	"log/slog"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/server/internal/guard"
)

// guard returns the guard of a plan's data directories, or nil if it has none.
func (o *serverOptions) guard(p *plan) *guard.Guard {
	paths := p.config.DataDirs()
	g := &guard.Guard{Dir: o.guardDir, Strict: o.guardDir != "", Home: paths[0], More: paths[1:]}
	_, hasVariable := os.LookupEnv(cli.EnvironmentName("guard-dir"))
	switch {
	case p.temporary:
		return nil
	case g.Strict:
		if hasVariable { // as in the systemd units, each of which has a state directory of its own
			g.Service = os.Getenv("STATE_DIRECTORY")
		}
		return g
	case o.said("guard-dir") || hasVariable: // it is empty
		return nil
	case inImage(): // the notes would not outlive the container
		return nil
	}
	if g.Dir = stateDir(); g.Dir == "" || slices.ContainsFunc(paths, func(dir string) bool { return isInside(g.Dir, dir) }) {
		p.warnings = append(p.warnings, "this user has no home directory outside the data directory, so the broker would start empty if its disk were not mounted: set --guard-dir")
		return nil
	}
	return g
}

// stateDir returns the program's directory by the XDG Base Directory Specification, or "" if the user has no home directory.
func stateDir() string {
	if dir := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "millrace")
	}
	home := os.Getenv("HOME")
	if u, err := user.LookupId(strconv.Itoa(os.Getuid())); home == "" && err == nil { // systemd sets no HOME for root
		home = u.HomeDir
	}
	if !filepath.IsAbs(home) {
		return ""
	}
	return filepath.Join(home, ".local/state/millrace")
}

// checkGuard refuses other data than a broker has served from these directories. A node that joins is exempt: it forms nothing, and the
// cluster admits it only after an operator has removed its former directory.
func (p *plan) checkGuard() error {
	if p.guard == nil || p.cluster != nil && p.cluster.Join {
		return nil
	}
	fresh := isNew(p.guard.Home)
	r := p.guard.Check(fresh)
	if r == nil {
		return nil
	}
	replace, anyway := "", "To serve this data instead, as after the restore of another broker's backup"
	if p.cluster != nil {
		replace = "If only this node's data is lost, remove the node (millrace cluster remove) and start it with --join. "
	}
	if fresh {
		anyway = "To begin again without any records"
	}
	return fmt.Errorf("%s. %s%s, run: rm %s", r.Cause, replace, anyway, strings.Join(r.Notes, " "))
}

// setGuard notes that the broker serves from its home directory.
func (p *plan) setGuard(log *slog.Logger) {
	if p.guard == nil {
		return
	}
	if err := p.guard.Note(); err != nil {
		log.Warn("cannot write to --guard-dir: if the data disk is not mounted at a later start, the broker may start empty", "error", err)
	}
}
