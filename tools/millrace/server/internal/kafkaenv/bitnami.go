package kafkaenv

import (
	"cmp"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// This file has what the scripts of Bitnami's image add to the settings.

const (
	usersName     = "KAFKA_CLIENT_USERS"
	passwordsName = "KAFKA_CLIENT_PASSWORDS"
	keyPassword   = "KAFKA_CERTIFICATE_PASSWORD"
	clientAuth    = "KAFKA_TLS_CLIENT_AUTH"
	mechanisms    = "KAFKA_CFG_SASL_ENABLED_MECHANISMS"
)

// readSecretFiles replaces each variable NAME_FILE by NAME with the file's text.
func (r *reader) readSecretFiles() {
	for _, name := range []string{usersName, passwordsName, keyPassword, clientAuth, mechanisms, "KAFKA_TLS_TYPE", "KAFKA_OPTS"} {
		if path := r.take(name + "_FILE"); path != "" {
			r.left[name] = r.content(name+"_FILE", path)
		}
	}
}

// bitnamiDefaults adds the defaults that differ from Kafka's, and the members of a dynamic quorum.
func (r *reader) bitnamiDefaults() {
	const initial, listeners = "KAFKA_INITIAL_CONTROLLERS", "KAFKA_CFG_LISTENERS"
	if members := r.take(initial); members != "" {
		r.offer(initial, "controller.quorum.voters", directoryID.ReplaceAllString(members, "$1"))
	}
	if strings.Contains(r.left[listeners], "CONTROLLER://") {
		r.offer(listeners, "controller.listener.names", "CONTROLLER")
	}
	if r.bitnami {
		r.offer(mechanisms, "sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
	}
}

var (
	// directoryID matches the end of ID@HOST:PORT:DIRECTORY.
	directoryID = regexp.MustCompile(`(:\d+):[\w-]{22}`)
	// listenerAuth matches the variable with which one listener asks for certificates.
	listenerAuth = regexp.MustCompile(`^KAFKA_TLS_(\w+)_CLIENT_AUTH$`)
)

// certificate returns the path of a mounted file with this name, or "".
func certificate(name string) string {
	return firstExisting("/bitnami/kafka/config/certs/"+name, "/opt/bitnami/kafka/config/certs/"+name)
}

// bitnamiCertificates uses the mounted stores. With them, clients need a certificate by default.
func (r *reader) bitnamiCertificates() {
	const kindName, trustName = "KAFKA_TLS_TYPE", "KAFKA_TLS_TRUSTSTORE_FILE"
	kind, password, auth := strings.ToLower(cmp.Or(r.take(kindName), "JKS")), r.take(keyPassword), r.take(clientAuth)
	keys, trusted := certificate("kafka.keystore."+kind), cmp.Or(r.take(trustName), certificate("kafka.truststore."+kind))
	for _, name := range slices.Sorted(maps.Keys(r.left)) {
		if m := listenerAuth.FindStringSubmatch(name); m != nil {
			r.set(name, "listener.name."+strings.ToLower(m[1])+".ssl.client.auth", r.take(name))
		}
	}
	if auth != "" {
		r.set(clientAuth, "ssl.client.auth", auth)
	}
	if keys == "" {
		return
	}
	r.offer(clientAuth, "ssl.client.auth", "required")
	r.offer(trustName, "ssl.truststore.location", trusted)
	r.offer(keyPassword, "ssl.key.password", password)
	if kind == "pem" {
		r.offer(kindName, "ssl.keystore.certificate.chain", r.content(kindName, keys))
		r.offer(kindName, "ssl.keystore.key", r.content(kindName, strings.TrimSuffix(keys, "pem")+"key"))
		return
	}
	r.offer(kindName, "ssl.keystore.location", keys)
	r.offer(keyPassword, "ssl.keystore.password", password)
	r.offer(keyPassword, "ssl.truststore.password", password)
}

// bitnamiUsers pairs the names with the passwords. Unlike Bitnami's image it has no default for either, since that would be public.
func (r *reader) bitnamiUsers() {
	separates := func(c rune) bool { return strings.ContainsRune(",; ", c) }
	names, passwords := strings.FieldsFunc(r.take(usersName), separates), strings.FieldsFunc(r.take(passwordsName), separates)
	if len(names) != len(passwords) {
		r.errs = append(r.errs, errors.New(passwordsName+" needs one password for each name in "+usersName+", separated by commas"))
		return
	}
	for i, name := range names {
		r.Users = append(r.Users, User{name, passwords[i]})
	}
}
