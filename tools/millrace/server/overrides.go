package server

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"millrace/engine/format"
	"millrace/tools/millrace/cli"
)

// overlaid are the settings that a flag changes after the file has been read, by flag. Those of overrides are not read at all.
var overlaid = map[string]string{
	"bind-addr": "listeners", "kafka-port": "listeners", "advertised-addr": "advertised.listeners", "advertised-port": "advertised.listeners",
	"tier": "millrace.tier.url", "raft-addr": "millrace.cluster.address", "raft-advertised-addr": "millrace.cluster.advertised.address",
	"peers": "millrace.cluster.peers", "cluster-secret-file": "millrace.cluster.secret.file", "cluster-tls-cert": "millrace.cluster.tls.certificate.file",
	"cluster-tls-key": "millrace.cluster.tls.key.file", "cluster-tls-ca": "millrace.cluster.tls.ca.file", "cluster-tls-optional": "millrace.cluster.tls.optional",
}

// visitSaid calls visit for each flag of the server that the command line or a variable has set.
func (o *serverOptions) visitSaid(visit func(f *pflag.Flag, fromVariable bool)) {
	for _, set := range []*pflag.FlagSet{o.set, o.clusterSet} {
		if set != nil {
			set.VisitAll(func(f *pflag.Flag) {
				if f.Changed {
					visit(f, f.Annotations[cli.AnnotationFromVariable] != nil)
				}
			})
		}
	}
}

// sourceOf names the flags and variables that replace a setting of the file.
func (o *serverOptions) sourceOf(setting string) string {
	var sources []string
	o.visitSaid(func(f *pflag.Flag, fromVariable bool) {
		switch {
		case overlaid[f.Name] != setting && !slices.Contains(overrides[f.Name], setting):
		case f.Name == "data-dir" && o.packagedDir() != "": // yieldServiceDir or yieldImageDefaults gives the reason
		case fromVariable:
			sources = append(sources, f.Annotations[cli.AnnotationFromVariable]...)
		default:
			sources = append(sources, "--"+f.Name)
		}
	})
	return strings.Join(sources, " and ")
}

// overriddenVariables returns a warning for each variable that a flag with another value overrides.
func (o *serverOptions) overriddenVariables() (warnings []string) {
	o.visitSaid(func(f *pflag.Flag, fromVariable bool) {
		name := cli.EnvironmentName(f.Name)
		if value := strings.TrimSpace(os.Getenv(name)); !fromVariable && value != "" && value != strings.Trim(f.Value.String(), "[]") {
			warnings = append(warnings, fmt.Sprintf("environment variable %s is overridden by --%s", name, f.Name))
		}
	})
	return warnings
}

// warnOverridden names the settings that have no effect because of dynamic ones. The broker must have started.
func (p *plan) warnOverridden(log *slog.Logger) {
	for _, o := range p.config.Overrides() {
		log.Warn("a setting is overridden by a dynamic one; millrace config describe shows it, and millrace config unset removes it",
			"setting", o.Static, "dynamic", o.Dynamic, "value", o.Value)
	}
}

// packagedDir returns the data directory if it is only the default of the image or of a systemd unit, and "" otherwise.
func (o *serverOptions) packagedDir() string {
	if o.fromImage("data-dir") {
		return o.dataDirs.String()
	}
	return o.serviceDir()
}

// serviceDir returns the data directory if it is only the default of a systemd unit, and "" otherwise. The units set
// MILLRACE_DATA_DIR to their StateDirectory, which systemd passes as STATE_DIRECTORY.
func (o *serverOptions) serviceDir() string {
	if !o.said("data-dir") || o.set.Lookup("data-dir").Annotations[cli.AnnotationFromVariable] == nil || o.dataDirs.String() != os.Getenv("STATE_DIRECTORY") {
		return ""
	}
	return o.dataDirs.String()
}

// yieldServiceDir lets log.dirs of the file take the place of the unit's default, unless records would be left behind or lost.
func (o *serverOptions) yieldServiceDir(p *plan, values map[string]string) {
	dir, paths := o.serviceDir(), dataDirsIn(values)
	// Up to release 0.3.0 the unit's directory always won, so it may have the data of a service whose file names others.
	leftBehind := dir != "" && !slices.ContainsFunc(paths, func(path string) bool { return filepath.Clean(path) == dir }) && !isNew(dir)
	switch {
	case dir == "" || len(paths) == 0:
	case leftBehind && slices.ContainsFunc(paths, hasMeta):
		p.warnings = append(p.warnings, fmt.Sprintf("log.dirs is not used, because the service's data is in %[1]s. log.dirs has the data of a broker too: "+
			"to serve that instead, stop the service and rename %[1]s", dir))
	case leftBehind:
		p.warnings = append(p.warnings, fmt.Sprintf("log.dirs is not used, because the service's data is in %[1]s. Add %[1]s to log.dirs, "+
			"or stop the service and move everything in %[1]s to %s", dir, paths[0]))
	case slices.ContainsFunc(paths, isTemporary):
		p.warnings = append(p.warnings, fmt.Sprintf("log.dirs is not used, because systemd empties the service's /tmp and /var/tmp when it stops. The data is in %s", dir))
	default:
		o.fileHasDirs = true
	}
}

// dataDirsIn returns the data directories that a file names.
func dataDirsIn(values map[string]string) []string {
	paths := cli.SplitPaths(values["log.dirs"])
	if len(paths) == 0 && values["log.dir"] != "" {
		return []string{values["log.dir"]}
	}
	return paths
}

func hasMeta(dir string) bool { return cli.Exists(filepath.Join(dir, format.MetaName)) }

func isTemporary(path string) bool {
	path = filepath.Clean(path) + "/"
	return slices.ContainsFunc(privateDirs, func(dir string) bool { return strings.HasPrefix(path, dir) })
}

// privateDirs are the directories that PrivateTmp= replaces. Tests change them.
var privateDirs = []string{"/tmp/", "/var/tmp/"}
