package main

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
	commandConfigFlag  = "--command-config"
	commandConfigUsage = "`file` with Kafka's client settings for TLS and authentication: security.protocol, sasl.*, ssl.*"
	packagedClientFile = "/etc/millrace/client.properties"
)

// machineClientFile is the --command-config of a command that names no broker. Only tests change it.
var machineClientFile = packagedClientFile

// namesNoBroker reports whether neither an address nor a client file is known. Only then may the machine's credentials be used.
func (o *clientOptions) namesNoBroker() bool {
	return o.configFile == "" && o.set != nil && !o.set.Changed("bootstrap-servers") && !o.set.Changed("command-config")
}

// useMachineFile selects machineClientFile, if that applies.
func (o *clientOptions) useMachineFile() error {
	if !o.namesNoBroker() || !cli.Exists(machineClientFile) {
		return nil
	}
	if _, err := os.ReadFile(machineClientFile); err != nil {
		return usagef("%w: use sudo, or name a broker with %s or --bootstrap-servers", err, commandConfigFlag)
	}
	o.configFile = machineClientFile
	return nil
}

// adviseMachineFile adds to the refusal of a packaged broker how to create machineClientFile.
func (o *clientOptions) adviseMachineFile(err error) error {
	if !o.namesNoBroker() || errors.Is(err, clientconfig.ErrNoBroker) || !cli.Exists(filepath.Dir(machineClientFile)) {
		return err
	}
	return fmt.Errorf("%w. Commands use %s by themselves: copy it from another node, or create it with millrace user add NAME --client-file %[2]s", err, machineClientFile)
}

// readClientSettings reads the file with Kafka's client settings that a flag names. It also returns all of the file's properties.
func readClientSettings(flag, name string) (*clientconfig.Settings, map[string]string, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, nil, usagef("%s: %w", flag, err)
	}
	defer func() { _ = f.Close() }() // it was only read
	values, err := server.Variables.ReadProperties(f, name)
	if err != nil {
		return nil, nil, usagef("%s: %w", flag, err)
	}
	s, err := clientconfig.New(values)
	if err != nil {
		return nil, nil, usagef("%s %s: %w", flag, name, err)
	}
	return s, values, nil
}

// connectionSetting matches the settings with which every command connects and authenticates.
var connectionSetting = regexp.MustCompile(`^(bootstrap\.servers$|(security|sasl|ssl|millrace)\.)`)

// settingName matches what is safe to print as the name of a setting. A line that has lost its name may be a password.
var settingName = regexp.MustCompile(`^(acks|retries|[a-z]+(\.[a-z]+)+)$`)

// settingsInForce returns the names of those of some name=value pairs that the client file has too.
func (o *clientOptions) settingsInForce(pairs ...string) (names []string) {
	for _, pair := range pairs {
		if name, value, _ := strings.Cut(pair, "="); o.properties[name] == value {
			names = append(names, name)
		}
	}
	return names
}

// noteUnusedSettings names the settings of the client file that would change what Kafka's own producer or consumer does, and that
// the command does not follow. instead has the replacements of some, and used has those that the command follows.
func (o *clientOptions) noteUnusedSettings(instead map[string]string, used ...string) {
	var unused []string
	for _, name := range slices.Sorted(maps.Keys(o.properties)) {
		if connectionSetting.MatchString(name) || !settingName.MatchString(name) || slices.Contains(used, name) {
			continue
		}
		if instead[name] != "" {
			name += " (use " + instead[name] + ")"
		}
		unused = append(unused, name)
	}
	if len(unused) > 0 {
		notef(o.notices(), "this command ignores these settings of %s: %s", o.configFile, strings.Join(unused, ", "))
	}
}
