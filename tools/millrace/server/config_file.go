package server

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"millrace/broker/config"
	"millrace/engine/offline"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/server/internal/kafkaenv"
)

// overrides are the settings of a file that a flag replaces whole: what the file says of them does not matter then.
var overrides = map[string][]string{
	"data-dir":         {"log.dir", "log.dirs"},
	"node-id":          {"node.id", "broker.id"},
	"admin-addr":       {"millrace.admin.address"},
	"log-level":        {"millrace.log.level"},
	"log-format":       {"millrace.log.format"},
	"audit-file":       {"millrace.audit.file"},
	"io":               {"millrace.io"},
	"shards":           {"millrace.shards"},
	"cache-bytes":      {"millrace.tail.cache.bytes"},
	"ring-bytes":       {"millrace.tail.ring.bytes"},
	"network-bytes":    {"millrace.network.memory.bytes"},
	"wal-bytes":        {"millrace.wal.bytes"},
	"wal-dir":          {"millrace.wal.dir"},
	"shutdown-timeout": {"millrace.shutdown.timeout.ms"},
}

// Variables are what configuration files may refer to instead of holding a secret.
var Variables = config.Sources{Env: os.LookupEnv, Read: os.ReadFile}

// readFile reads the configuration file, if there is one, and in the image Kafka's variables too.
func (o *serverOptions) readFile() (*config.File, error) {
	name := o.configFile
	if name == "" && inImage() {
		name = kafkaenv.MountedFile()
	}
	var text []byte
	var err error
	if name != "" {
		if text, err = os.ReadFile(name); err != nil {
			return nil, cli.Usage(err)
		}
	}
	if o.container, err = readContainer(string(text)); err != nil {
		return nil, cli.Usage(err)
	}
	var replaced []string
	for flag, names := range overrides {
		if o.said(flag) && (flag != "data-dir" || o.packagedDir() == "") {
			replaced = append(replaced, names...)
		}
	}
	file, err := Variables.ParseWith(bytes.NewReader(text), name, o.container.Variables, replaced...)
	if dir := o.packagedDir(); err != nil && dir != "" && !isNew(dir) { // earlier releases started with any log.dirs
		if without, again := Variables.ParseWith(bytes.NewReader(text), name, o.container.Variables, append(replaced, overrides["data-dir"]...)...); again == nil {
			without.Warnings = append(without.Warnings, fmt.Sprintf("log.dirs is not used: %v", err))
			return without, nil
		}
	}
	if err != nil {
		return nil, cli.Usage(err)
	}
	if o.configFile == packagedConfig { // it is shipped with comments only
		file.Warnings = slices.DeleteFunc(file.Warnings, func(w string) bool { return strings.HasPrefix(w, packagedConfig+" has no settings") })
	}
	if alone, err := Variables.Parse(bytes.NewReader(text), name, replaced...); err == nil && len(o.container.Variables) > 0 {
		if err := checkDataStays(alone, file); err != nil {
			return nil, err
		}
	}
	file.Warnings = append(file.Warnings, o.container.Warnings...)
	file.ListDataDirs(func(dir string) bool { return !isNew(dir) })
	return file, nil
}

// checkRoles looks at what the node was in a cluster of Kafka's. There are no separate controllers here, and each node that
// starts with only its old file would become a standalone broker.
func (p *plan) checkRoles(f *config.File) error {
	if slices.Equal(f.Roles, []string{"controller"}) {
		if isNew(p.config.DataDir()) {
			_, where := f.Written("process.roles")
			return cli.Usagef("process.roles=controller: Millrace has no separate controllers, its brokers keep the metadata themselves. Do not start this node; "+
				"to make a broker of it, remove %s and controller.listener.names, and say in listeners where clients connect", where)
		}
		p.warnings = append(p.warnings, "process.roles=controller: there are no separate controllers; this node continues as a broker, because its data directory belongs to one. "+
			"Remove process.roles to avoid this warning")
		return nil
	}
	if p.clustered || !inQuorumWithOthers(f) {
		return nil
	}
	p.warnings = append(p.warnings, fmt.Sprintf("this broker runs standalone, but the file belongs to a cluster whose controllers are %s. "+
		"Here the brokers form the cluster themselves: millrace raft-cluster --help", joinShort(f.Quorum)))
	return nil
}

// inQuorumWithOthers reports whether a file names other controllers than the node itself.
func inQuorumWithOthers(f *config.File) bool {
	return len(f.Quorum) > 1 || len(f.Quorum) == 1 && len(f.Roles) > 0 && !slices.Contains(f.Roles, "controller")
}

// joinShort names the first of many.
func joinShort(names []string) string {
	const most = 5
	if len(names) > most {
		return fmt.Sprintf("%v and %d more", names[:most], len(names)-most)
	}
	return fmt.Sprint(names)
}

// isNew reports whether a broker would begin its data directory. One that cannot be read is not new.
func isNew(dir string) bool {
	_, release, err := offline.Hold(nil, dir)
	if err == nil {
		release()
		return false
	}
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, offline.ErrNoDataDirectory)
}

// warnLoops says that num.network.threads is far from what this machine would get. In Kafka it is for the smaller part of the work.
func (p *plan) warnLoops() {
	const name = "num.network.threads"
	usual := p.config.Without(name).Sizes(p.machine).NetworkThreads
	if n := p.sizes.NetworkThreads; 2*n < usual || n > 2*usual {
		p.warnings = append(p.warnings, fmt.Sprintf("%s=%d: the event loops do all the work here, also that of Kafka's num.io.threads; this machine would have %d without the setting", name, n, usual))
	}
}

// ReadSettings returns the settings of a configuration file, as a start without flags would read them.
func ReadSettings(name string) (map[string]string, error) {
	file, err := (&serverOptions{configFile: name}).readFile()
	if err != nil {
		return nil, err
	}
	return file.Values, nil
}
