package kafkaenv

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"millrace/broker/config"
)

const (
	prefix        = "KAFKA_"
	bitnamiPrefix = "KAFKA_CFG_"
)

// root precedes the paths at which the other images expect files. Tests change it.
var root = ""

// Variables has the values of a container's KAFKA_* variables by name.
type Variables map[string]string

// Container is what the variables ask for.
type Container struct {
	Variables []config.Variable
	// Users log in with SASL.
	Users    []User
	Warnings []string
}

// User is a name with its password.
type User struct{ Name, Password string }

// Select returns Kafka's variables among those of an environment. It leaves out those that the text of the configuration file or
// another variable refers to as ${env:NAME}, since their names mean nothing.
func Select(environment []string, file string) Variables {
	v := Variables{}
	for _, variable := range environment {
		if name, value, _ := strings.Cut(variable, "="); strings.HasPrefix(name, prefix) {
			v[name] = value
		}
	}
	texts := file + strings.Join(slices.Collect(maps.Values(v)), "\n")
	maps.DeleteFunc(v, func(name, _ string) bool { return strings.Contains(texts, ":"+name+"}") })
	return v
}

// Unused returns a warning that names the variables with a setting, for a broker that does not apply them.
func (v Variables) Unused() (c Container) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(v)), func(name string) bool { return !config.Matters(settingOf(name)) })
	if len(names) > 0 {
		c.Warnings = []string{"only the container image applies Kafka's variables, so write these settings into the file of --config: " + strings.Join(names, ", ")}
	}
	return c
}

// Read translates the variables. onVolume reports whether a directory outlives the container.
func (v Variables) Read(onVolume func(dir string) bool) (Container, error) {
	r := &reader{left: maps.Clone(v), bitnami: slices.ContainsFunc(slices.Collect(maps.Keys(v)), isBitnamis)}
	r.readSecretFiles()
	r.apacheSecrets()
	r.jaasFile()
	r.bitnamiDefaults()
	r.bitnamiCertificates()
	r.bitnamiUsers()
	r.listeners()
	r.volume(onVolume)
	r.settings()
	return r.Container, errors.Join(r.errs...)
}

// reader consumes variables, first those of the images' scripts and then the rest, which are settings.
type reader struct {
	Container
	left    Variables
	bitnami bool
	errs    []error
}

// take returns the value of a variable that is no setting; "" if it is not set.
func (r *reader) take(name string) string {
	defer delete(r.left, name)
	return strings.TrimSpace(r.left[name])
}

func (r *reader) set(name, setting, value string) {
	r.Variables = append(r.Variables, config.Variable{Name: name, Setting: setting, Value: value})
}

// offer adds a value that applies unless the user has written the setting.
func (r *reader) offer(name, setting, value string) {
	r.Variables = append(r.Variables, config.Variable{Name: name, Setting: setting, Value: value, Default: true})
}

// content returns the text of a file that a variable names, without the line ends at its end, as a shell reads it.
func (r *reader) content(name, path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		r.errs = append(r.errs, fmt.Errorf("%s: %w: mount the file, and let user %d read it", name, err, os.Getuid()))
	}
	return strings.TrimRight(string(text), "\r\n")
}

// forScripts matches the variables that configure only Java, its logs, the tools in an image, or the logins between Kafka's nodes.
var forScripts = regexp.MustCompile(`^KAFKA_(\w*OPTS|(JMX|LOG4J|TOOLS_LOG4J|REST)_\w+|VERSION|HOME|(KRAFT_)?CLUSTER_ID|ENABLE_KRAFT|SKIP_KRAFT_STORAGE_INIT|` +
	`KRAFT_BOOTSTRAP_SCRAM_USERS|CLIENT_LISTENER_NAME|(INTER_BROKER|CONTROLLER)_(USER|PASSWORD)(_FILE)?|CFG_MAX_(REQUEST_SIZE|PARTITION_FETCH_BYTES))$`)

// settings translates the remaining variables. Bitnami's form comes last, and so wins.
func (r *reader) settings() {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(r.left)), forScripts.MatchString)
	for _, last := range []bool{false, true} {
		for _, name := range names {
			if isBitnamis(name) != last {
				continue
			}
			value, err := config.PropertyValue(r.left[name]) // the images write the value into a file as it is
			if err != nil {
				r.errs = append(r.errs, fmt.Errorf("%s: %w", name, err))
			}
			r.set(name, settingOf(name), value)
		}
	}
}

func isBitnamis(name string) bool { return strings.HasPrefix(name, bitnamiPrefix) }

// Both are read-only. Bitnami's form cannot spell an underscore, and so has exceptions for two names of listeners.
var (
	separators       = strings.NewReplacer("___", "-", "__", "_", "_", ".")
	bitnamiListeners = strings.NewReplacer("listener.name.sasl.ssl.", "listener.name.sasl_ssl.", "listener.name.sasl.plaintext.", "listener.name.sasl_plaintext.")
)

// settingOf returns the setting that a variable's name spells.
func settingOf(name string) string {
	if rest, ok := strings.CutPrefix(name, bitnamiPrefix); ok {
		return bitnamiListeners.Replace(separators.Replace(strings.ToLower(rest)))
	}
	return separators.Replace(strings.ToLower(strings.TrimPrefix(name, prefix)))
}
