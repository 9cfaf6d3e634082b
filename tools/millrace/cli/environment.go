package cli

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"millrace/broker/config"
)

// EnvironmentPrefix begins the name of every variable.
const EnvironmentPrefix = "MILLRACE_"

// EnvironmentName is the variable of a flag: --kafka-port is MILLRACE_KAFKA_PORT.
func EnvironmentName(flag string) string {
	return EnvironmentPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// AnnotationEnvironment marks the flags that have a variable.
const AnnotationEnvironment = "millrace_environment"

// AnnotationFromVariable marks the flags whose value came from their variable.
const AnnotationFromVariable = "millrace_from_variable"

// ImageDataDir is the variable with the container image's default of --data-dir.
const ImageDataDir = "MILLRACE_IMAGE_DATA_DIR"

// imageVariables has the variables with which the container image changes the defaults of flags. Each applies only if the
// flag's own variable is not defined. Read-only.
var imageVariables = map[string]string{"data-dir": ImageDataDir, "bind-addr": "MILLRACE_IMAGE_BIND_ADDR"}

// FromImage reports whether a flag has the default of the container image, which the user has not chosen.
func FromImage(fs *pflag.FlagSet, flag string) bool {
	f := fs.Lookup(flag)
	return f != nil && slices.Contains(f.Annotations[AnnotationFromVariable], imageVariables[flag])
}

// WithEnvironment gives every flag of fs its MILLRACE_* variable and says so in its help.
func WithEnvironment(fs *pflag.FlagSet) *pflag.FlagSet {
	fs.VisitAll(func(f *pflag.Flag) {
		name := EnvironmentName(f.Name)
		f.Usage += " [$" + name + "]"
		if f.Annotations == nil {
			f.Annotations = map[string][]string{}
		}
		f.Annotations[AnnotationEnvironment] = []string{name}
	})
	return fs
}

// SetFromEnvironment fills the flags of cmd that the command line did not set. A flag beats its variable,
// a variable beats the configuration file, the file beats the default.
func SetFromEnvironment(cmd *cobra.Command) error {
	var err error
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		name := f.Annotations[AnnotationEnvironment]
		if err != nil || f.Changed || len(name) == 0 {
			return
		}
		if _, defined := os.LookupEnv(name[0]); !defined && imageVariables[f.Name] != "" {
			name = []string{imageVariables[f.Name]}
		}
		// A file with the line ends of Windows, read by a shell, leaves a carriage return at the end of each value.
		value := strings.TrimSpace(os.Getenv(name[0]))
		if value == "" {
			return
		}
		f.Annotations[AnnotationFromVariable] = name
		if setErr := cmd.Flags().Set(f.Name, value); setErr != nil {
			err = Usagef("%s=%q: %w", name[0], value, setErr)
			if strings.Contains(value, "://") {
				// Kubernetes sets <SERVICE>_PORT=tcp://... in every container of the namespace.
				err = Usagef("%s=%q is not a value for --%s: is it Kubernetes' variable for a service named like it? "+
					"Set enableServiceLinks: false in the pod", name[0], value, f.Name)
			}
		}
	})
	return err
}

// serviceLink matches what Kubernetes sets in every container of a namespace for a service named millrace, or
// millrace-something. The bare <SERVICE>_PORT is told by its value, as --kafka-port may be meant by it.
var serviceLink = regexp.MustCompile(`^\w+((_SERVICE_HOST|_SERVICE_PORT(_[A-Z0-9_]+)?|_PORT_[0-9]+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)=|_PORT=[a-z]+://)`)

// IsServiceLink reports whether Kubernetes has set a variable, given as NAME=VALUE, for a service whose name it begins with.
func IsServiceLink(variable string) bool { return serviceLink.MatchString(variable) }

// UnknownVariables says of each MILLRACE_* variable that no command below root has that it does nothing, and what
// may be meant. It is not an error: the prefix is not ours alone, others name things after us too.
func UnknownVariables(root *cobra.Command, environment []string) (warnings []string) {
	flags := map[string]string{} // by variable
	var collect func(*cobra.Command)
	collect = func(cmd *cobra.Command) {
		for _, fs := range []*pflag.FlagSet{cmd.Flags(), cmd.PersistentFlags()} {
			fs.VisitAll(func(f *pflag.Flag) {
				for _, name := range f.Annotations[AnnotationEnvironment] {
					flags[name] = f.Name
				}
			})
		}
		for _, c := range cmd.Commands() {
			collect(c)
		}
	}
	collect(root)
	names := slices.Sorted(maps.Values(flags))
	for flag, name := range imageVariables {
		flags[name] = flag
	}
	for _, variable := range slices.Sorted(slices.Values(environment)) {
		name, value, _ := strings.Cut(variable, "=")
		flag, ours := strings.CutPrefix(name, EnvironmentPrefix)
		if !ours || value == "" || flags[name] != "" || IsServiceLink(variable) {
			continue
		}
		w := fmt.Sprintf("environment variable %s is not a setting and does nothing", name)
		if near := config.Nearest(strings.ReplaceAll(flag, "_", "-"), names); near != "" {
			w += fmt.Sprintf("; did you mean %s?", EnvironmentName(near))
		}
		warnings = append(warnings, w)
	}
	return warnings
}
