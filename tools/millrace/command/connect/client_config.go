package connect

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"millrace/broker/config/clientconfig"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/server"
)

const (
	CommandConfigFlag  = "--command-config"
	commandConfigUsage = "`file` with Kafka's client settings for TLS and authentication: security.protocol, sasl.*, ssl.*"
	PackagedClientFile = "/etc/millrace/client.properties"
)

// MachineClientFile is the --command-config of a command that names no broker. Only tests change it.
var MachineClientFile = PackagedClientFile

// namesNoBroker reports whether neither an address nor a client file is known. Only then may the machine's credentials be used.
func (o *ClientOptions) namesNoBroker() bool {
	return o.ConfigFile == "" && o.Set != nil && !o.Set.Changed("bootstrap-servers") && !o.Set.Changed("command-config")
}

// useMachineFile selects machineClientFile, if that applies.
func (o *ClientOptions) useMachineFile() error {
	if !o.namesNoBroker() || !cli.Exists(MachineClientFile) {
		return nil
	}
	if _, err := os.ReadFile(MachineClientFile); err != nil {
		return cli.Usagef("%w: use sudo, or name a broker with %s or --bootstrap-servers", err, CommandConfigFlag)
	}
	o.ConfigFile = MachineClientFile
	return nil
}

// adviseMachineFile adds to the refusal of a packaged broker how to create machineClientFile.
func (o *ClientOptions) adviseMachineFile(err error) error {
	if !o.namesNoBroker() || errors.Is(err, clientconfig.ErrNoBroker) || !cli.Exists(filepath.Dir(MachineClientFile)) {
		return err
	}
	return fmt.Errorf("%w. Commands use %s by themselves: copy it from another node, or create it with millrace user add NAME --client-file %[2]s", err, MachineClientFile)
}

// ReadClientSettings reads the file with Kafka's client settings that a flag names. It also returns all of the file's properties.
func ReadClientSettings(flag, name string) (*clientconfig.Settings, map[string]string, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, nil, cli.Usagef("%s: %w", flag, err)
	}
	defer func() { _ = f.Close() }() // it was only read
	values, err := server.Variables.ReadProperties(f, name)
	if err != nil {
		return nil, nil, cli.Usagef("%s: %w", flag, err)
	}
	s, err := clientconfig.New(values)
	if err != nil {
		return nil, nil, cli.Usagef("%s %s: %w", flag, name, err)
	}
	return s, values, nil
}

// connectionSetting matches the settings with which every command connects and authenticates.
var connectionSetting = regexp.MustCompile(`^(bootstrap\.servers$|(security|sasl|ssl|millrace)\.)`)

// settingName matches what is safe to print as the name of a setting. A line that has lost its name may be a password.
var settingName = regexp.MustCompile(`^(acks|retries|[a-z]+(\.[a-z]+)+)$`)

// SettingsInForce returns the names of those of some name=value pairs that the client file has too.
func (o *ClientOptions) SettingsInForce(pairs ...string) (names []string) {
	for _, pair := range pairs {
		if name, value, _ := strings.Cut(pair, "="); o.Properties[name] == value {
			names = append(names, name)
		}
	}
	return names
}

// NoteUnusedSettings names the settings of the client file that would change what Kafka's own producer or consumer does, and that
// the command does not follow. instead has the replacements of some, and used has those that the command follows.
func (o *ClientOptions) NoteUnusedSettings(instead map[string]string, used ...string) {
	var unused []string
	for _, name := range slices.Sorted(maps.Keys(o.Properties)) {
		if connectionSetting.MatchString(name) || !settingName.MatchString(name) || slices.Contains(used, name) {
			continue
		}
		if instead[name] != "" {
			name += " (use " + instead[name] + ")"
		}
		unused = append(unused, name)
	}
	if len(unused) > 0 {
		cli.Notef(o.Notices(), "this command ignores these settings of %s: %s", o.ConfigFile, strings.Join(unused, ", "))
	}
}
