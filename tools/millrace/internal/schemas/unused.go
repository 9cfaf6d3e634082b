package schemas

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"millrace/broker/security/certs"
)

// otherNames maps the names that other clients have for a setting, without settingPrefix, to ours.
var otherNames = map[string]string{
	"url":                      addressSetting,
	"basic.auth.userinfo":      userInfoSetting,
	"ssl.ca.location":          settingPrefix + "ssl.truststore.location",
	"ssl.ca.pem":               settingPrefix + "ssl.truststore.certificates",
	"ssl.certificate.location": settingPrefix + "ssl.keystore.location",
	"ssl.key.location":         settingPrefix + "ssl.keystore.location",
}

var (
	// settingName matches what is safe to print as the name of a setting. A line that has lost its name may be a password.
	settingName = regexp.MustCompile(`^(url|[a-z]+(\.[a-z]+)+)$`)
	// registrySetting matches the settings that are not meant for Kafka.
	registrySetting = regexp.MustCompile(`^(schema\.registry|basic\.auth|bearer\.auth)\.`)
	// quotedValue and trailingComment match the habits of other formats.
	quotedValue     = regexp.MustCompile(`(?s)^["'“”‘’].*["'“”‘’][,;]?$`)
	trailingComment = regexp.MustCompile(`\s(#|//)`)
)

// settingsFile has the names in the file of a registry, in order, and none of the values.
type settingsFile struct {
	path          string
	names, unused []string
	mistakes      []string
}

func newSettingsFile(path string, settings map[string]string) settingsFile {
	f := settingsFile{path: path, names: slices.Sorted(maps.Keys(settings)), mistakes: valueMistakes(settings)}
	f.unused = slices.DeleteFunc(slices.Clone(f.names), func(name string) bool { return isUsed(name, settings) })
	return f
}

// valueMistakes names the settings whose values have quotes or a comment. They are not refused for that, since a password may have either.
func valueMistakes(settings map[string]string) (mistakes []string) {
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		switch value := strings.TrimSpace(settings[name]); {
		case !registrySetting.MatchString(name) || !settingName.MatchString(name):
		case quotedValue.MatchString(value):
			mistakes = append(mistakes, "the quotes around the value of "+name+" are read as part of it")
		case !strings.Contains(value, "\n") && trailingComment.MatchString(value):
			mistakes = append(mistakes, "a comment after the value of "+name+" is read as part of it")
		}
	}
	return mistakes
}

// IsSetting reports whether a setting in the file of a Kafka client is meant for a registry.
func IsSetting(name string) bool { return registrySetting.MatchString(name) }

// isUsed reports whether a setting is read, or asks for what happens anyway.
func isUsed(name string, settings map[string]string) bool {
	switch short, prefixed := strings.CutPrefix(name, settingPrefix); short {
	case userInfoSetting, tokenSetting:
		return true
	case sourceSetting:
		source := strings.TrimSpace(settings[name])
		return source == "USER_INFO" || source == "URL" && strings.Contains(settings[addressSetting], "@")
	case "url", "ssl.truststore.type", "ssl.keystore.type": // a store's type is found from its content
		return prefixed
	default:
		return prefixed && isTLSSetting(short)
	}
}

// isTLSSetting reports whether package certs reads a setting.
func isTLSSetting(name string) (read bool) {
	_, _ = certs.FromSettings(func(setting string) (string, bool) { // it cannot fail without settings
		read = read || setting == name
		return "", false
	})
	return read
}

// is reports whether a path leads to the file.
func (f *settingsFile) is(path string) bool {
	own, ownErr := os.Stat(f.path)
	other, otherErr := os.Stat(path)
	return ownErr == nil && otherErr == nil && os.SameFile(own, other)
}

// SettingsIn returns the names of the registry's settings in the file of a Kafka client, if that is the registry's file too. r may be nil.
func (r *Registry) SettingsIn(clientFile string) []string {
	if r == nil || !r.file.is(clientFile) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.file.names), func(name string) bool { return !registrySetting.MatchString(name) })
}

// Notice names the settings in the registry's file that have no effect or look mistaken, or is empty. It quotes no value. It
// leaves out Kafka's settings if the file is clientFile too. r may be nil.
func (r *Registry) Notice(clientFile string) string {
	if r == nil {
		return ""
	}
	var names []string
	shared, unnamed := r.file.is(clientFile), 0
	for _, name := range r.file.unused {
		switch ours := otherNames[strings.TrimPrefix(name, settingPrefix)]; {
		case shared && !registrySetting.MatchString(name):
		case !settingName.MatchString(name):
			unnamed++
		case ours != "":
			names = append(names, name+" (use "+ours+")")
		case isTLSSetting(name):
			names = append(names, name+" (use "+settingPrefix+name+")")
		default:
			names = append(names, name)
		}
	}
	if unnamed > 0 {
		names = append(names, fmt.Sprintf("%d line(s) without the name of a setting", unnamed))
	}
	var sentences []string
	if len(names) > 0 {
		sentences = append(sentences, fmt.Sprintf("--%s ignores these settings of %s: %s", configFlag, r.file.path, strings.Join(names, ", ")))
	}
	return strings.Join(append(sentences, r.file.mistakes...), "; ")
}
