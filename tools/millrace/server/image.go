package server

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"millrace/broker/config"
	"millrace/engine/format"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/machine"
)

// fromImage reports whether a flag has the default of the container image.
func (o *serverOptions) fromImage(flag string) bool {
	return o.said(flag) && cli.FromImage(o.set, flag)
}

// yieldImageDefaults lets the file's log.dirs and listeners take the place of the image's defaults. A single listener still
// gets the image's address, because a published port does not reach the container's loopback interface.
func (o *serverOptions) yieldImageDefaults(p *plan, values map[string]string) {
	if paths := dataDirsIn(values); o.fromImage("data-dir") && len(paths) > 0 {
		why := whyImageDirStays(o.dataDirs.String(), paths)
		if o.fileHasDirs = why == ""; !o.fileHasDirs {
			p.warnings = append(p.warnings, "log.dirs is not used, because "+why)
		}
	}
	if o.fromImage("bind-addr") {
		listeners, _, _ := config.ParseListeners(values) // overlayListeners reports the error
		if slices.ContainsFunc(listeners, func(l config.Listener) bool { return l.Name != listeners[0].Name }) {
			o.set.Lookup("bind-addr").Changed = false
		}
	}
}

// whyImageDirStays returns why the paths of log.dirs must not replace the image's data directory, or "" if they do.
func whyImageDirStays(dir string, paths []string) string {
	switch {
	case slices.ContainsFunc(paths, func(path string) bool { return filepath.Clean(path) == dir }):
		return ""
	case mayHaveData(dir): // up to release 0.4.0 the image's directory always won
		return fmt.Sprintf("the broker's data is in %[1]s. Unless you have mounted a volume there, the records are lost with this container: "+
			"stop it, and move everything in %[1]s to an empty volume at %s", dir, paths[0])
	case !slices.ContainsFunc(paths, onVolume) && !slices.ContainsFunc(paths, hasMeta):
		return fmt.Sprintf("no volume is mounted at %s, so its records would be lost with the container. The data is in %s", paths[0], dir)
	default:
		return ""
	}
}

// mayHaveData reports whether a directory has a broker's data, or cannot be read. Unlike isNew it takes no lock.
func mayHaveData(dir string) bool {
	return slices.ContainsFunc([]string{format.MetaName, format.MetaCopyName}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return !errors.Is(err, fs.ErrNotExist)
	})
}

// onVolume is a variable because tests cannot mount volumes.
var onVolume = machine.OnVolume

// FollowImageConfig changes the image's default of --data-dir to the directories that the server in the container uses, if
// --config or its variable names the server's file. It serves the other commands, and must precede cli.SetFromEnvironment.
func FollowImageConfig(flags *pflag.FlagSet) error {
	dir := os.Getenv(cli.ImageDataDir)
	if isServer := flags.Lookup("wal-bytes") != nil; isServer || dir == "" || flags.Lookup("data-dir") == nil {
		return nil
	}
	// Most commands have no such flag, and the server reports the mistakes in its file.
	name, _ := flags.GetString("config")
	values, _ := ReadSettings(cmp.Or(name, os.Getenv(cli.EnvironmentName("config"))))
	if paths := dataDirsIn(values); len(paths) > 0 && whyImageDirStays(dir, paths) == "" {
		return os.Setenv(cli.ImageDataDir, strings.Join(paths, ","))
	}
	return nil
}
