package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"millrace/broker/auth"
	"millrace/broker/certs"
	"millrace/broker/config"
)

// clientSettings are Kafka's settings of a client, out of the file that --command-config names.
type clientSettings struct {
	protocol  string
	bootstrap []string
	login     sasl.Mechanism // nil: none
	user      string         // name that rules have for the client; empty if only the broker knows it
	store     *certs.Store   // nil: no TLS
	warning   string         // likely mistake in sasl.jaas.config, for the message about a failed login
}

// The settings that are used here. Others of the same families are errors if they look like one of these: to ignore a slip would log in
// another way than the file says.
var clientSettingNames = []string{
	"security.protocol", "bootstrap.servers",
	"sasl.mechanism", "sasl.jaas.config", tokenEndpoint, clientIDSetting, clientSecretSetting, scopeSetting,
	"ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.type", "ssl.truststore.certificates",
	"ssl.keystore.location", "ssl.keystore.password", "ssl.keystore.type", "ssl.keystore.key", "ssl.keystore.certificate.chain", "ssl.key.password",
	"ssl.endpoint.identification.algorithm", "ssl.enabled.protocols", "ssl.cipher.suites", "ssl.protocol",
	"security.providers", // Java's own, which only looks like a slip
}

// readClientSettings reads a file of --command-config.
func readClientSettings(name string) (*clientSettings, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, usagef("--command-config: %w", err)
	}
	defer func() { _ = f.Close() }() // it was only read
	values, err := variables.ReadProperties(f, name)
	if err != nil {
		return nil, usagef("--command-config: %w", err)
	}
	s, err := newClientSettings(values)
	if err != nil {
		return nil, usagef("--command-config %s: %w", name, err)
	}
	return s, nil
}

func newClientSettings(values map[string]string) (*clientSettings, error) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		family, _, _ := strings.Cut(name, ".")
		if near := config.Nearest(name, clientSettingNames); near != "" && near != name && slices.Contains([]string{"security", "sasl", "ssl"}, family) && !slices.Contains(config.BrokerNames(), name) {
			return nil, fmt.Errorf("there is no setting %s; did you mean %s?", name, near)
		}
	}
	s := &clientSettings{protocol: strings.ToUpper(cmp.Or(values["security.protocol"], "PLAINTEXT"))}
	if text := values["bootstrap.servers"]; text != "" {
		s.bootstrap = strings.Split(text, ",")
	}
	switch s.protocol {
	case "PLAINTEXT", "SSL":
		if values["sasl.jaas.config"] != "" {
			return nil, fmt.Errorf("sasl.jaas.config has credentials, but security.protocol %s does not use SASL: write SASL_SSL", s.protocol)
		}
	case "SASL_PLAINTEXT", "SASL_SSL":
		if err := s.readLogin(values); err != nil {
			return nil, err
		}
	default:
		return nil, fmt.Errorf("security.protocol %.50s: write PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", config.WithoutSecrets(s.protocol))
	}
	if strings.HasSuffix(s.protocol, "SSL") {
		options, err := certs.FromSettings(func(setting string) (string, bool) { text, given := values[setting]; return text, given })
		if err != nil {
			return nil, err
		}
		if s.store, err = certs.Open(options); err != nil {
			return nil, err
		}
	}
	if s.login == nil {
		s.user = s.certified()
	}
	return s, nil
}

// anonymous is the name of clients without a login and a certificate.
const anonymous = "ANONYMOUS"

// certified returns the name of a client without a login: the subject of its certificate, unless the broker has rules that
// change it.
func (s *clientSettings) certified() string {
	if s.store == nil {
		return anonymous
	}
	keys := s.store.Client("").Certificates
	if len(keys) == 0 {
		return anonymous
	}
	name, _ := auth.Subject(keys[0].Leaf) // the broker refuses a certificate whose subject cannot be read
	return name
}

// readLogin sets the SASL mechanism that a file describes, and the user's name.
func (s *clientSettings) readLogin(values map[string]string) (err error) {
	name := values["sasl.mechanism"]
	if name == "" {
		return errors.New("sasl.mechanism is missing: write SCRAM-SHA-512")
	}
	if !slices.Contains(auth.Mechanisms, name) {
		return fmt.Errorf("sasl.mechanism %.50s is not supported: write one of %s", config.WithoutSecrets(name), strings.Join(auth.Mechanisms, ", "))
	}
	var module auth.LoginModule
	if text := values["sasl.jaas.config"]; text != "" {
		if module, err = auth.ParseLoginModule(text); err != nil {
			return fmt.Errorf("sasl.jaas.config: %w", err)
		}
	}
	if module.Warning != "" {
		s.warning = "; in sasl.jaas.config, " + module.Warning
	}
	if name == auth.OAuthBearer {
		source, err := newTokenSource(values, module.Options)
		if err != nil {
			return fmt.Errorf("%w%s", err, s.warning)
		}
		s.login = oauth.Oauth(source.token)
		return nil
	}
	user, password := module.Options["username"], module.Options["password"]
	if user == "" || password == "" {
		return fmt.Errorf(`sasl.jaas.config: write ...LoginModule required username="NAME" password="PASSWORD"; (JAAS files are not read)%s`, s.warning)
	}
	s.user = user
	switch name {
	case auth.Plain:
		s.login = plain.Auth{User: user, Pass: password}.AsMechanism()
	case auth.SHA256.String():
		s.login = scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	default:
		s.login = scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	}
	return nil
}
