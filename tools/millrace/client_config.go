package main

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"millrace/broker/clientconfig"
	"millrace/tools/millrace/server"
)

const commandConfigFlag = "--command-config"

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
