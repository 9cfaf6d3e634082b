package auth

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"millrace/internal/textfile"
)

// LoginFile is a parsed JAAS file: the login modules of each section, such as KafkaServer.
type LoginFile map[string][]LoginModule

// ParseLoginFile parses the content of a JAAS file. Its errors name a line and contain no part of the text.
func ParseLoginFile(text string) (LoginFile, error) {
	p := &jaasParser{text: textfile.Decode([]byte(text))}
	var file LoginFile
	var err error
	p.words, err = jaasWords(p.text, "=;{}", p.place)
	for i, w := range p.words {
		if err := textfile.Check(w.text); err != nil {
			return nil, fmt.Errorf("%s: %w", p.place(w.at), err)
		}
		if isValue := i > 0 && p.words[i-1].is('='); !isValue && w.looksLikeComment() { // Java refuses it too
			return nil, w.noComment(p.place(w.at))
		}
	}
	warning := lookalike(p.text, p.words)
	if err == nil {
		file, err = p.sections(warning)
	}
	if err != nil && warning != "" {
		return nil, fmt.Errorf("%w; %s", err, warning)
	}
	return file, err
}

// Module returns the login module for a mechanism from the first of the sections that the file has. The module is empty
// if that section has none for the mechanism. As in Kafka, the options of several such modules add up.
func (f LoginFile) Module(mechanism string, sections ...string) (LoginModule, error) {
	i := slices.IndexFunc(sections, func(name string) bool { return f[name] != nil })
	if i < 0 {
		return LoginModule{}, fmt.Errorf("the file has no section %s", strings.Join(sections, " or "))
	}
	found := LoginModule{Options: map[string]string{}}
	for _, m := range slices.Backward(f[sections[i]]) { // the first module takes precedence
		if m.Serves(mechanism) {
			found.Class, found.Warning = m.Class, m.Warning
			maps.Copy(found.Options, m.Options)
		}
	}
	if found.Class == "" && slices.ContainsFunc(f[sections[i]], LoginModule.IsPlugin) {
		found.Warning = PluginWarning
	}
	for _, value := range found.Options {
		if _, rest, _ := strings.Cut(value, "${"); strings.Contains(rest, "}") { // as text it would be a password that anyone can guess
			return LoginModule{}, fmt.Errorf("the module for %s in section %s has ${...}, a system property of Java: write the value itself", mechanism, sections[i])
		}
	}
	return found, nil
}

// jaasParser has the words of a JAAS file that have not been read yet.
type jaasParser struct {
	text  string
	words []jaasWord
}

// sections reads NAME { MODULE... }; until the file ends.
func (p *jaasParser) sections(warning string) (LoginFile, error) {
	file := LoginFile{}
	for len(p.words) > 0 {
		name, ok := p.word()
		if !ok || !p.sign('{') {
			return nil, p.expected("a section, such as KafkaServer {")
		}
		if file[name.text] != nil {
			return nil, fmt.Errorf("the section %s has the name of an earlier one", p.place(name.at))
		}
		modules := []LoginModule{}
		for !p.sign('}') {
			m, err := p.module()
			if err != nil {
				return nil, err
			}
			m.Warning = warning
			modules = append(modules, m)
		}
		if !p.sign(';') {
			return nil, p.expected("a semicolon after the closing brace")
		}
		file[name.text] = modules
	}
	return file, nil
}

// module reads CLASS FLAG OPTION=VALUE...;
func (p *jaasParser) module() (LoginModule, error) {
	class, ok := p.word()
	if !ok {
		return LoginModule{}, p.expected("the class of a login module, or a closing brace")
	}
	if len(p.words) == 0 || !p.words[0].isControlFlag() {
		return LoginModule{}, p.expected("required after the module's class")
	}
	p.words = p.words[1:]
	m := LoginModule{Class: class.text, Options: map[string]string{}}
	for !p.sign(';') {
		option, ok := p.word()
		if !ok || !p.sign('=') {
			return LoginModule{}, p.expected(`OPTION="VALUE", or a semicolon after the module's last option`)
		}
		value, ok := p.word()
		if !ok {
			return LoginModule{}, p.expected("a value in quotes")
		}
		m.Options[option.text] = value.text
	}
	return m, nil
}

// word reads the next word, unless it is a sign.
func (p *jaasParser) word() (w jaasWord, ok bool) {
	if len(p.words) == 0 || p.words[0].sign {
		return w, false
	}
	w, p.words = p.words[0], p.words[1:]
	return w, true
}

// sign reads the next word if it is this sign.
func (p *jaasParser) sign(c byte) bool {
	if len(p.words) == 0 || !p.words[0].is(c) {
		return false
	}
	p.words = p.words[1:]
	return true
}

func (p *jaasParser) expected(what string) error {
	if len(p.words) == 0 {
		return fmt.Errorf("at the end of the file: expected %s", what)
	}
	return fmt.Errorf("%s: expected %s", p.place(p.words[0].at), what)
}

func (p *jaasParser) place(at int) string {
	return fmt.Sprint("in line ", 1+strings.Count(p.text[:at], "\n"))
}
