package config

import (
	"fmt"
	"maps"
	"slices"
)

// Overridden returns a warning for each setting of the file that has another value in values. source names the flag or variable
// that can replace a setting; it returns "" for a setting that none replaces.
func (f *File) Overridden(values map[string]string, source func(setting string) string) (warnings []string) {
	inUse := map[string]string{"log.dir": "log.dirs", "broker.id": "node.id"}
	for _, name := range slices.Sorted(maps.Keys(f.written)) {
		line, by, value := f.written[name], source(name), values[name]
		if value == "" {
			value = values[inUse[name]]
		}
		if s := brokerByName[name]; s != nil && by != "" && !s.same(line.value, value) {
			warnings = append(warnings, fmt.Sprintf("%s: %s=%s is overridden by %s: the broker uses %s",
				line.in(f.name), name, s.shown(WithoutSecrets(line.value)), by, s.shown(WithoutSecrets(value))))
		}
	}
	return warnings
}

// same reports whether two texts are the same value of the setting.
func (s *Setting) same(a, b string) bool {
	x, errX := s.parse(a)
	y, errY := s.parse(b)
	return a == b || errX == nil && errY == nil && x.text == y.text
}

// Override is a setting of the file or the command line that has no effect, because a dynamic setting comes first.
type Override struct {
	Static, Dynamic string // names, which differ for synonyms such as log.retention.hours and log.retention.ms
	Value           string // the one in use, fit for the log
}

// Overrides returns the static settings that dynamic ones override, sorted by name.
func (b *Broker) Overrides() (all []Override) {
	dynamic := b.dynamic()
	for _, name := range slices.Sorted(maps.Keys(b.static)) {
		for _, first := range b.current.Load().namesUpTo(name) {
			if value, set := dynamic[first]; set {
				if s := brokerByName[first]; first != name || !s.same(value, b.static[name]) {
					all = append(all, Override{Static: name, Dynamic: first, Value: s.shown(value)})
				}
				break
			}
		}
	}
	return all
}

// namesUpTo returns the synonyms that take precedence over a broker setting, and then its own name.
func (sn *snapshot) namesUpTo(name string) []string {
	for _, t := range topicByName {
		var names []string
		for _, syn := range sn.precedence(t) {
			if names = append(names, syn.Name); syn.Name == name {
				return names
			}
		}
	}
	return []string{name}
}
