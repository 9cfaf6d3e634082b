package kafkaenv

import (
	"regexp"
	"strings"
)

// This file has what the scripts of Apache's and Confluent's images add to the settings.

// secretsDir has the files that the variables of TLS name.
const secretsDir = "/etc/kafka/secrets/"

// apacheSecrets reads the variables that name stores, and files with their passwords.
func (r *reader) apacheSecrets() {
	for _, s := range []struct{ name, setting string }{
		{"KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"},
		{"KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"},
		{"KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"},
		{"KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"},
		{"KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"},
	} {
		file := r.take(s.name)
		if file == "" {
			continue
		}
		value := root + secretsDir + file
		if strings.HasSuffix(s.setting, ".password") {
			value = r.content(s.name, value)
		}
		r.offer(s.name, s.setting, value)
	}
}

var loginConfig = regexp.MustCompile(`-Djava\.security\.auth\.login\.config==?["']?([^\s"']+)`)

// jaasFile takes the JAAS file from Java's options.
func (r *reader) jaasFile() {
	if m := loginConfig.FindStringSubmatch(r.take("KAFKA_OPTS")); m != nil {
		r.offer("KAFKA_OPTS", "millrace.jaas.file", m[1])
	}
}

var listenerHost = regexp.MustCompile(`://(\[[^\]]*\]|[^:,]*):`)

// listeners opens the advertised ports on all addresses, unless the user has written listeners.
func (r *reader) listeners() {
	const name = "KAFKA_ADVERTISED_LISTENERS"
	if told := strings.TrimSpace(r.left[name]); told != "" && !r.bitnami {
		r.offer(name, "listeners", listenerHost.ReplaceAllString(told, "://0.0.0.0:"))
	}
}
