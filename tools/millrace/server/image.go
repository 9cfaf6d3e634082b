package server

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"millrace/broker/config"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/machine"
	"millrace/tools/millrace/server/internal/kafkaenv"
)

// inImage reports whether the process runs in the container image.
func inImage() bool { return os.Getenv(cli.ImageDataDir) != "" }

// readContainer returns the settings in Kafka's variables. Outside the image such a variable may belong to another program, and so it
// returns only a warning. file is the text of the configuration file.
func readContainer(file string) (kafkaenv.Container, error) {
	variables := kafkaenv.Select(slices.DeleteFunc(os.Environ(), cli.IsServiceLink), file)
	if !inImage() {
		return variables.Unused(), nil
	}
	return variables.Read(onVolume)
}

// checkVolume refuses the data that a container finds after a change of its image: Kafka's, which belongs to another user and so cannot
// even be opened, or that of a release which has ignored the variable with the node's id.
func (p *plan) checkVolume(f *config.File) error {
	if !inImage() {
		return nil
	}
	if dir := p.config.DataDir(); cli.Exists(filepath.Join(dir, "meta.properties")) && !hasMeta(dir) {
		return cli.Usagef("%s has the data of Kafka, which is not read: mount a new volume in its place, "+
			"and copy the topics from the running Kafka with millrace mirror", dir)
	}
	meta, err := format.ReadMeta(disk.OS(), filepath.Join(p.config.DataDir(), format.MetaName))
	if err != nil || meta.NodeID == p.config.NodeID() {
		return nil // the engine reports the rest
	}
	for _, setting := range []string{"node.id", "broker.id"} {
		if id, where := f.Written(setting); id == strconv.Itoa(int(p.config.NodeID())) {
			return cli.Usagef("%s is %s, but %s has the data of node %d: set it to %[4]d", where, id, p.config.DataDir(), meta.NodeID)
		}
	}
	return nil
}

// checkDataStays refuses a variable that takes the place of a file's log.dirs, if the broker's data is there. Releases before 0.10.0
// have ignored the variable. alone is the file without the variables.
func checkDataStays(alone, merged *config.File) error {
	for _, dir := range dataDirsIn(alone.Values) {
		if hasMeta(dir) && !slices.ContainsFunc(dataDirsIn(merged.Values), func(path string) bool { return filepath.Clean(path) == filepath.Clean(dir) }) {
			_, where := merged.Written("log.dirs")
			return cli.Usagef("%s would leave the broker's data in %s behind, which the configuration file names: remove the variable", cmp.Or(where, "KAFKA_LOG_DIR"), dir)
		}
	}
	return nil
}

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
		if len(listeners) == 1 && listeners[0].Wildcard() || slices.ContainsFunc(listeners, func(l config.Listener) bool { return l.Name != listeners[0].Name }) {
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
