package config

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"millrace/broker/security/auth"
)

const (
	jaasLine   = "sasl.jaas.config"
	jaasFile   = "millrace.jaas.file"
	localRules = "sasl.kerberos.principal.to.local.rules"

	// keytabModule is the login module of a broker with GSSAPI, for messages.
	keytabModule = `com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab="FILE" principal="kafka/HOST@REALM";`

	jaasFileBytesMax = 16 << 20
)

// LoginModule returns the JAAS login module for the mechanism of a scope from ForMechanism, and the setting that has it.
// The module is empty if there is none. LoginModule reads millrace.jaas.file, unless sasl.jaas.config is meant for the
// mechanism.
func (s Scope) LoginModule(mechanism string) (m auth.LoginModule, source string, err error) {
	path := s.Text(jaasFile)
	if text := s.Secret(jaasLine); text.IsSet() {
		source, _ = s.Given(jaasLine)
		if m, err = auth.ParseLoginModule(text.Reveal()); err != nil {
			return m, source, fmt.Errorf("%s: %w", source, err)
		}
		if m.Warning == "" && m.IsPlugin() {
			m.Warning = auth.PluginWarning
		}
		if path == "" || m.Serves(mechanism) || source == s.prefixes[0]+jaasLine {
			return m, source, nil
		}
	}
	if path == "" {
		return m, "", nil
	}
	listener := strings.TrimPrefix(s.prefixes[len(s.prefixes)-1], listenerPrefix) // with its dot
	m, err = ReadLoginModule(path, mechanism, listener+"KafkaServer", "KafkaServer")
	return m, jaasFile, err
}

// ReadLoginModule returns the login module for a mechanism from the JAAS file that millrace.jaas.file names. See
// auth.LoginFile.Module.
func ReadLoginModule(path, mechanism string, sections ...string) (m auth.LoginModule, err error) {
	f, err := os.Open(path)
	if err != nil {
		return m, fmt.Errorf("%s: %w", jaasFile, err)
	}
	defer func() { _ = f.Close() }() // it was only read
	text, err := io.ReadAll(io.LimitReader(f, jaasFileBytesMax+1))
	if len(text) > jaasFileBytesMax {
		err = errors.New("the file is larger than 16 MiB")
	}
	var file auth.LoginFile
	if err == nil {
		file, err = auth.ParseLoginFile(string(text))
	}
	if err == nil {
		m, err = file.Module(mechanism, sections...)
	}
	if err != nil {
		return m, fmt.Errorf("%s: %s: %w", jaasFile, path, err)
	}
	return m, nil
}

// Kerberos returns the settings of a scope from ForMechanism(auth.GSSAPI).
func (s Scope) Kerberos() (k auth.KerberosSettings, err error) {
	module, source, err := s.LoginModule(auth.GSSAPI)
	if err != nil {
		return k, err
	}
	k = auth.KerberosSettings{
		Principal: module.Options["principal"], Keytab: module.Options["keyTab"],
		ConfigFile: s.Text("millrace.kerberos.config.file"), Reserved: s.List("millrace.kerberos.reserved.names"),
	}
	if !module.Serves(auth.GSSAPI) || k.Principal == "" || k.Keytab == "" {
		return k, invalid(source, "%s: GSSAPI needs a login module with the options keyTab and principal: %s", source, keytabModule)
	}
	if k.Rules, err = auth.ParseLocalRules(s.List(localRules)); err != nil {
		as, _ := s.Given(localRules)
		return k, invalid(as, "%s: %v", as, err)
	}
	return k, nil
}

// checkKerberos returns an error if GSSAPI lacks a setting. It reads no file.
func (s Scope) checkKerberos(l Listener) error {
	if s.Text(jaasFile) != "" {
		return nil // Kerberos makes the checks when the broker starts
	}
	if s.Secret(jaasLine).IsSet() {
		if module, _, err := s.LoginModule(auth.GSSAPI); err != nil || module.Serves(auth.GSSAPI) {
			_, err = s.Kerberos()
			return err
		}
	}
	advice := fmt.Sprintf("needs a keytab: set %s, or %s%s=%s For passwords instead of Kerberos, set %s", jaasFile, s.prefixes[0], jaasLine, keytabModule, withPasswords)
	if as, given := s.Given("sasl.enabled.mechanisms"); given {
		return invalid(as, "%s: GSSAPI on listener %s %s", as, l.Name, advice)
	}
	return invalid("listeners", "listeners: %s has %s, and its default mechanism, GSSAPI, %s", l.Name, l.Protocol, advice)
}

// ignoresKerberos reports whether a name belongs to Kerberos although the file does not use it. Release 0.2.0 accepted
// all such names with any value.
func (f *File) ignoresKerberos(name string) bool {
	if !strings.Contains(name, "sasl.kerberos.") {
		return false
	}
	_, named := f.Values["sasl.enabled.mechanisms"]
	enabled, hasKeytab := !named, false
	for key, value := range f.Values {
		enabled = enabled || strings.HasSuffix(key, "sasl.enabled.mechanisms") && strings.Contains(value, auth.GSSAPI)
		hasKeytab = hasKeytab || key == jaasFile || strings.HasSuffix(key, jaasLine) && strings.Contains(value, "Krb5LoginModule")
	}
	return !enabled || !hasKeytab
}
