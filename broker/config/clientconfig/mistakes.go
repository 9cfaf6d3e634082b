package clientconfig

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// librdkafkaNames has the settings that only librdkafka knows, each with the setting that replaces it in Java's format, if any.
var librdkafkaNames = map[string]string{
	"metadata.broker.list":           "bootstrap.servers",
	"sasl.mechanisms":                "sasl.mechanism",
	"sasl.username":                  "sasl.jaas.config",
	"sasl.password":                  "sasl.jaas.config",
	"sasl.kerberos.keytab":           "sasl.jaas.config",
	"sasl.kerberos.principal":        "sasl.jaas.config",
	"sasl.oauthbearer.client.id":     clientIDSetting,
	"sasl.oauthbearer.client.secret": clientSecretSetting,
	"ssl.ca.location":                "ssl.truststore.location",
	"ssl.ca.pem":                     "ssl.truststore.certificates",
	"ssl.certificate.location":       "ssl.keystore.location",
	"ssl.key.location":               "ssl.keystore.location",
	"ssl.certificate.pem":            "ssl.keystore.certificate.chain",
	"ssl.key.pem":                    "ssl.keystore.key",

	"sasl.kerberos.kinit.cmd": "", "sasl.kerberos.min.time.before.relogin": "",
	"sasl.oauthbearer.config": "", "sasl.oauthbearer.extensions": "", "sasl.oauthbearer.method": "", "sasl.oauthbearer.grant.type": "",
	"sasl.oauthbearer.metadata.authentication.type": "", "sasl.oauthbearer.assertion.jwt.template.file": "", "sasl.oauthbearer.assertion.private.key.pem": "",
	"ssl.ca.certificate.stores": "", "ssl.crl.location": "", "ssl.curves.list": "", "ssl.sigalgs.list": "",
	"ssl.engine.id": "", "ssl.engine.location": "", "ssl.providers": "",
}

var (
	quotedValue     = regexp.MustCompile(`(?s)^["'“”‘’].*["'“”‘’][,;]?$`)
	trailingComment = regexp.MustCompile(`\s(#|//)`)
)

// withMistakes adds the likely mistakes in a file's settings to the error that they may have caused. Such settings are
// not refused by themselves: a password may have quotes, and one file may serve several kinds of clients.
func withMistakes(err error, values map[string]string) error {
	for _, mistake := range slices.Concat(librdkafkaMistake(values), keyMistakes(values), valueMistakes(values)) {
		err = fmt.Errorf("%w; %s", err, mistake)
	}
	return err
}

// librdkafkaMistake names the settings of librdkafka whose replacements are missing.
func librdkafkaMistake(values map[string]string) []string {
	var found, needed []string
	for _, name := range slices.Sorted(maps.Keys(librdkafkaNames)) {
		if java := librdkafkaNames[name]; values[name] != "" && java != "" && values[java] == "" {
			found, needed = append(found, name), append(needed, java)
		}
	}
	if found == nil {
		return nil
	}
	slices.Sort(needed)
	return []string{fmt.Sprintf("the file is in librdkafka's format (%s), but Java's format is read: write %s instead, as millrace user add --client-file does",
		strings.Join(found, ", "), strings.Join(slices.Compact(needed), ", "))}
}

// keyMistakes names the first key that is a missing setting in the spelling of another format: with quotes, with a
// prefix, or as an environment variable.
func keyMistakes(values map[string]string) []string {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		plain := "." + strings.NewReplacer("_", ".", "-", ".").Replace(strings.ToLower(strings.Trim(key, `"'{ `)))
		for _, name := range names {
			if _, given := values[name]; !given && strings.HasSuffix(plain, "."+name) {
				return []string{fmt.Sprintf("the key %.100s is not read: write %s=VALUE", key, name)}
			}
		}
	}
	if _, given := values["export"]; given {
		return []string{`lines that begin with "export" are not read: write KEY=VALUE`}
	}
	return nil
}

// valueMistakes names the settings whose values have quotes or a comment. It shows no value, because some are secret.
func valueMistakes(values map[string]string) (mistakes []string) {
	for _, name := range names {
		switch value := values[name]; {
		case quotedValue.MatchString(value):
			mistakes = append(mistakes, "the quotes around the value of "+name+" are read as part of it")
		case name != "sasl.jaas.config" && !strings.Contains(value, "\n") && trailingComment.MatchString(value):
			mistakes = append(mistakes, "a comment after the value of "+name+" is read as part of it")
		}
	}
	return mistakes
}
