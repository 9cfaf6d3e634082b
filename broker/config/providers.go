package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"millrace/internal/textfile"
)

// Sources has the functions that read the values of variables in a file, such as ${env:NAME} or ${file:/etc/secrets:key}.
// In Kafka, configuration providers in config.providers do this. The package does no I/O itself, so variables are not
// replaced if the functions are nil.
type Sources struct {
	Env  func(name string) (value string, ok bool)
	Read func(file string) ([]byte, error)
}

// variable is ${provider:key} or ${provider:path:key}.
var variable = regexp.MustCompile(`\$\{([\w.-]+):(?:([^{}]*?):)?([^{}]*?)\}`)

const (
	providerList    = "config.providers"
	providerPackage = "org.apache.kafka.common.config.provider."
)

// provider is one of Kafka's configuration providers.
type provider func(s Sources, path, key string) (string, error)

var providers = map[string]provider{
	"EnvVarConfigProvider": func(s Sources, _, key string) (string, error) {
		if text, ok := s.Env(key); ok {
			return text, nil
		}
		return "", fmt.Errorf("there is no environment variable %s", shown(key))
	},
	"FileConfigProvider": func(s Sources, path, key string) (string, error) {
		text, err := s.Read(path)
		if err != nil {
			return "", err
		}
		lines, err := readProperties(bytes.NewReader(text), path)
		if err != nil {
			return "", err
		}
		for _, l := range slices.Backward(lines) {
			if l.key == key {
				return l.value, nil
			}
		}
		return "", fmt.Errorf("%s has no line for %s", path, shown(key))
	},
	"DirectoryConfigProvider": func(s Sources, path, key string) (string, error) {
		if key == "" || key != filepath.Base(key) {
			return "", errors.New("write ${NAME:DIRECTORY:FILE}")
		}
		content, err := s.Read(filepath.Join(path, key))
		if err != nil {
			return "", err
		}
		text := textfile.Decode(content)
		return text, textfile.Check(text)
	},
}

// expand replaces the variables of supported providers by their values, and removes the lines that declare these
// providers. It does not change lines and variables of other providers.
func (s Sources) expand(lines []property, file string) ([]property, error) {
	if s.Env == nil || s.Read == nil {
		return lines, nil
	}
	declared := map[string]provider{}
	for _, l := range lines {
		if name, ok := strings.CutPrefix(l.key, providerList+"."); ok && strings.HasSuffix(name, ".class") {
			if p := providers[strings.TrimPrefix(l.value, providerPackage)]; p != nil {
				declared[strings.TrimSuffix(name, ".class")] = p
			}
		}
	}
	var out []property
	var errs []error
	for _, l := range lines {
		if known(l, declared) {
			continue
		}
		l.value = variable.ReplaceAllStringFunc(l.value, func(text string) string {
			m := variable.FindStringSubmatch(text)
			p := declared[m[1]]
			if p == nil {
				return text
			}
			value, err := p(s, m[2], m[3])
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: %s: %s: %w", l.in(file), shown(l.key), shown(text), err))
			}
			return value
		})
		l.value = strings.TrimFunc(l.value, isBlank)
		out = append(out, l)
	}
	return out, errors.Join(errs...)
}

// known reports whether a line only declares supported providers.
func known(l property, declared map[string]provider) bool {
	if l.key == providerList {
		for _, name := range splitList(l.value) {
			if declared[name] == nil {
				return false
			}
		}
		return true
	}
	rest, ok := strings.CutPrefix(l.key, providerList+".")
	name, _, _ := strings.Cut(rest, ".")
	return ok && declared[name] != nil
}

// ReadProperties returns the settings in a file in the format of Java's properties, with any names. If a setting occurs
// more than once, the last line counts.
func (s Sources) ReadProperties(r io.Reader, name string) (map[string]string, error) {
	lines, err := readProperties(r, name)
	if err != nil {
		return nil, err
	}
	if lines, err = s.expand(lines, name); err != nil {
		return nil, err
	}
	values := make(map[string]string, len(lines))
	for _, l := range lines {
		values[l.key] = l.value
	}
	return values, nil
}

// ReadProperties is like the method of Sources, but does not replace variables.
func ReadProperties(r io.Reader, name string) (map[string]string, error) {
	return Sources{}.ReadProperties(r, name)
}
