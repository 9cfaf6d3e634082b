package server

import (
	"slices"
	"strings"

	"millrace/broker/config"
)

// javaOptionVariables has the environment variables from which Kafka's scripts and Java take options.
var javaOptionVariables = []string{"KAFKA_OPTS", "EXTRA_ARGS", "JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS"}

// hasSASL reports whether clients log in at some listener.
func (p *plan) hasSASL() bool {
	return slices.ContainsFunc(p.listeners, func(l config.Listener) bool { return l.Protocol.SASL() })
}

// warnOfJAASFile adds a warning if clients authenticate with SASL and the environment names a JAAS file, whose users
// Kafka would know. The warning does not quote the variable, which may have passwords.
func (p *plan) warnOfJAASFile(getenv func(string) string) {
	if !p.hasSASL() {
		return
	}
	if _, named := p.config.Static("millrace.jaas.file"); named {
		return
	}
	for _, name := range javaOptionVariables {
		if strings.Contains(getenv(name), "-Djava.security.auth.login.config") {
			p.warnings = append(p.warnings, name+" names a JAAS file, which is not read: set millrace.jaas.file to its path")
		}
	}
}
