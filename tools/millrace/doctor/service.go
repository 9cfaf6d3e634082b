package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"

	"millrace/tools/millrace/machine"
	"millrace/tools/millrace/service"
)

// PackageUser is the user that the packages create for the services.
const PackageUser = "millrace"

// asUser runs a check with the permissions of a user, on a thread of its own. Only root can do that for another user.
func asUser(name string, check func() []Finding) []Finding {
	u, err := user.Lookup(name)
	switch {
	case name == "" || err == nil && u.Uid == strconv.Itoa(os.Geteuid()):
		return check()
	case err != nil:
		return append(check(), bad("user", err.Error(), "create the user that the service runs as"))
	case os.Geteuid() != 0:
		return append(check(), weak("user", "the checks ran with your permissions, not with those of "+name, "run millrace doctor as root"))
	}
	done := make(chan []Finding)
	go func() {
		runtime.LockOSThread() // never unlocked, so that no other goroutine gets this thread
		if err := become(u); err != nil {
			done <- []Finding{weak("user", fmt.Sprintf("cannot check as %s: %v", name, err), "run millrace doctor as that user")}
			return
		}
		done <- check()
	}()
	return <-done
}

// become changes the credentials of the calling thread. The functions of package syscall would change those of all threads.
func become(u *user.User) error {
	names, _ := u.GroupIds() // without them only the primary group counts
	var groups []uint32
	for _, name := range append(names, u.Gid) {
		if id, err := strconv.ParseUint(name, 10, 32); err == nil {
			groups = append(groups, uint32(id))
		}
	}
	uid, err := strconv.ParseUint(u.Uid, 10, 32)
	if err != nil || len(groups) == 0 {
		return fmt.Errorf("its ids %s:%s are no numbers", u.Uid, u.Gid)
	}
	gid := uintptr(groups[len(groups)-1])
	_, _, errno := unix.RawSyscall(unix.SYS_SETGROUPS, uintptr(len(groups)), uintptr(unsafe.Pointer(&groups[0])), 0)
	if errno == 0 {
		_, _, errno = unix.RawSyscall(unix.SYS_SETRESGID, gid, gid, gid)
	}
	if errno == 0 {
		_, _, errno = unix.RawSyscall(unix.SYS_SETRESUID, uintptr(uid), uintptr(uid), uintptr(uid))
	}
	if errno != 0 {
		return errno
	}
	return nil
}

// unwritable is the finding for a directory in which no file can be created.
func (o Options) unwritable(err error) Finding {
	switch {
	case errors.Is(err, unix.EROFS):
		return bad("data", err.Error(), "mount its disk for writing")
	case o.Service != nil && o.Service.User != "" && errors.Is(err, fs.ErrPermission):
		return bad("data", fmt.Sprintf("the user %s cannot write to %s: %v", o.Service.User, o.DataDir, err), giveTo(o.Service.User, o.DataDir))
	}
	return bad("data", err.Error(), "give this user write permission there, or choose another directory with --data-dir")
}

func giveTo(name, dir string) string {
	return fmt.Sprintf("mkdir -p %[2]s && chown -R %[1]s: %[2]s", name, dir)
}

// dirs returns all directories that the broker writes to.
func (o Options) dirs() []string {
	return slices.DeleteFunc(append([]string{o.DataDir, o.WALDir}, o.MoreDirs...), func(dir string) bool { return dir == "" })
}

// serviceCheck compares the directories with the service's sandbox, and with the mounts that it waits for.
func serviceCheck(_ context.Context, o Options) (findings []Finding) {
	if o.Service == nil {
		return packageUserCheck(o)
	}
	edit := "systemctl edit " + o.Service.Name + ", and add "
	for _, dir := range o.dirs() {
		if !o.Service.MayWrite(dir) {
			findings = append(findings, bad("service", dir+" is read-only for the service", edit+"ReadWritePaths=-"+dir+" under [Service]"))
		}
		if mount := mountPoint(dir); mount != "/" && !o.Service.WaitsFor(mount) {
			line := "After=" + service.MountUnit(mount)
			if dir == o.DataDir || dir == o.WALDir { // the broker cannot start without these
				line = "RequiresMountsFor=" + dir
			}
			findings = append(findings, weak("service", fmt.Sprintf("the service does not wait for %s at boot, if that is mounted with nofail", mount), edit+line+" under [Unit]"))
		}
	}
	if len(findings) == 0 {
		findings = append(findings, good("service", "%s may write to its directories, and waits for their disks", o.Service.Name))
	}
	return findings
}

// filesCheck names the files that root can read, but the service cannot.
func filesCheck(_ context.Context, o Options) []Finding {
	if o.Service == nil || os.Geteuid() != 0 || len(o.Files) == 0 {
		return nil
	}
	return asUser(o.Service.User, func() (findings []Finding) {
		for _, file := range o.Files {
			if _, err := os.ReadFile(file); errors.Is(err, fs.ErrPermission) {
				findings = append(findings, bad("service", fmt.Sprintf("the user %s cannot read %s", o.Service.User, file),
					fmt.Sprintf("chown %s: %s, and let that user enter its directory", o.Service.User, file)))
			}
		}
		return findings
	})
}

// packageUserCheck tells root which directories a packaged service could not use.
func packageUserCheck(o Options) []Finding {
	if _, err := user.Lookup(PackageUser); err != nil || os.Geteuid() != 0 {
		return nil
	}
	return asUser(PackageUser, func() (findings []Finding) {
		for _, dir := range o.dirs() {
			if _, remove, err := scratch(dir); err == nil {
				remove()
			} else if errors.Is(err, fs.ErrPermission) {
				findings = append(findings, weak("service", fmt.Sprintf("the user %s, which the services run as, cannot write to %s", PackageUser, dir),
					"for a service: "+giveTo(PackageUser, dir)+", then millrace doctor --service millrace"))
			}
		}
		return findings
	})
}

// mountPoint returns the highest directory above dir that is on the same filesystem.
func mountPoint(dir string) string {
	dir, err := machine.Existing(dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil {
		return "/"
	}
	for ; dir != "/"; dir = filepath.Dir(dir) {
		var own, above unix.Stat_t
		if unix.Stat(dir, &own) == nil && unix.Stat(filepath.Dir(dir), &above) == nil && own.Dev != above.Dev {
			break
		}
	}
	return dir
}
