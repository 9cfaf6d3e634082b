package clientconfig

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"millrace/broker/config"
	"millrace/broker/security/auth"
	"millrace/broker/security/certs"
)

// Settings say how a client connects and authenticates. They are immutable. The methods of a nil *Settings describe a
// client without TLS and SASL.
type Settings struct {
	Protocol  string
	Bootstrap []string
	SASL      sasl.Mechanism // nil without SASL
	User      string         // name that ACLs have for the client; empty if only the broker knows it
	Store     *certs.Store   // nil without TLS

	values  map[string]string // what the settings were made of
	warning string            // likely mistake in sasl.jaas.config, for the message about a failed login
}

// mechanisms has, for each value of sasl.mechanism, the function that sets SASL and User.
var mechanisms = map[string]func(s *Settings, values map[string]string, module auth.LoginModule) error{
	auth.Plain:           (*Settings).usePassword,
	auth.SHA256.String(): (*Settings).usePassword,
	auth.SHA512.String(): (*Settings).usePassword,
	auth.OAuthBearer:     (*Settings).useToken,
	auth.GSSAPI:          (*Settings).useKerberos,
}

// names has the settings that are used here. Others of the same families are errors if they look like one of these: ignoring a typo would
// authenticate in another way than the file says.
var names = []string{
	"security.protocol", "bootstrap.servers",
	"sasl.mechanism", "sasl.jaas.config", tokenEndpoint, urlencodeSetting, clientIDSetting, clientSecretSetting, scopeSetting, serviceSetting,
	"ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.type", "ssl.truststore.certificates",
	"ssl.keystore.location", "ssl.keystore.password", "ssl.keystore.type", "ssl.keystore.key", "ssl.keystore.certificate.chain", "ssl.key.password",
	"ssl.endpoint.identification.algorithm", "ssl.enabled.protocols", "ssl.cipher.suites", "ssl.protocol",
	"security.providers", // Java's own, which only looks like a slip
}

// New checks Kafka's settings of a client, and reads the key store and the trust store that they name.
func New(values map[string]string) (*Settings, error) {
	s, err := newSettings(values, certs.Open)
	if err != nil {
		return nil, withMistakes(err, values)
	}
	return s, nil
}

func newSettings(values map[string]string, open func(certs.Options) (*certs.Store, error)) (*Settings, error) {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if near := meantName(name); near != "" {
			return nil, fmt.Errorf("there is no setting %s; did you mean %s?", name, near)
		}
	}
	s := &Settings{values: values, Protocol: strings.ToUpper(cmp.Or(values["security.protocol"], "PLAINTEXT"))}
	if text := values["bootstrap.servers"]; text != "" {
		s.Bootstrap = strings.Split(text, ",")
	}
	switch s.Protocol {
	case "PLAINTEXT", "SSL":
		if values["sasl.jaas.config"] != "" {
			return nil, fmt.Errorf("sasl.jaas.config has credentials, but security.protocol %s does not use SASL: write SASL_SSL", s.Protocol)
		}
	case "SASL_PLAINTEXT", "SASL_SSL":
		if err := s.readLogin(values); err != nil {
			return nil, err
		}
	default:
		return nil, fmt.Errorf("security.protocol %.50s: write PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", config.WithoutSecrets(s.Protocol))
	}
	if strings.HasSuffix(s.Protocol, "SSL") {
		options, err := certs.FromSettings(func(setting string) (string, bool) { text, given := values[setting]; return text, given })
		if err != nil {
			return nil, err
		}
		if s.Store, err = open(options); err != nil {
			return nil, err
		}
	}
	if s.SASL == nil {
		s.User = s.certified()
	}
	if s.Protocol == "SSL" && s.User == Anonymous && values["ssl.certificate.location"]+values["ssl.certificate.pem"] != "" {
		return nil, errors.New("the client's certificate is not read, so it would connect as " + Anonymous)
	}
	return s, nil
}

// meantName returns the setting for which a name is probably a typing mistake, or "". No name that Kafka or librdkafka has is one.
func meantName(name string) string {
	family, _, _ := strings.Cut(name, ".")
	_, ofLibrdkafka := librdkafkaNames[name]
	if !slices.Contains([]string{"security", "sasl", "ssl"}, family) || slices.Contains(names, name) || ofLibrdkafka || slices.Contains(config.BrokerNames(), name) {
		return ""
	}
	return config.Nearest(name, names)
}

// Anonymous is the name of clients without a login and a certificate.
const Anonymous = "ANONYMOUS"

// certified returns the name of a client without a login: the subject of its certificate, unless the broker has rules that
// change it.
func (s *Settings) certified() string {
	if s.Store == nil {
		return Anonymous
	}
	keys := s.Store.Client("").Certificates
	if len(keys) == 0 {
		return Anonymous
	}
	name, _ := auth.Subject(keys[0].Leaf) // the broker refuses a certificate whose subject cannot be read
	return name
}

// readLogin sets the SASL mechanism that a file describes, and the user's name.
func (s *Settings) readLogin(values map[string]string) (err error) {
	name := values["sasl.mechanism"]
	if name == "" && strings.Contains(values["sasl.jaas.config"], "Krb5LoginModule") {
		name = auth.GSSAPI // Kafka's default
	}
	if name == "" {
		return errors.New("sasl.mechanism is missing: write SCRAM-SHA-512")
	}
	// AWS has a mechanism of its own, and a handler that makes tokens of OAUTHBEARER in the same way.
	if name == "AWS_MSK_IAM" || name == auth.OAuthBearer && strings.HasPrefix(values["sasl.login.callback.handler.class"], "software.amazon.msk.") {
		return errors.New("authentication with the IAM of AWS is not supported: enable SASL/SCRAM or client certificates for the MSK cluster, and use these")
	}
	use := mechanisms[name]
	if use == nil {
		return fmt.Errorf("sasl.mechanism %.50s is not supported: write one of %s", config.WithoutSecrets(name), strings.Join(slices.Sorted(maps.Keys(mechanisms)), ", "))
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
	if err := use(s, values, module); err != nil {
		return fmt.Errorf("%w%s", err, s.warning)
	}
	return nil
}

// usePassword makes the client authenticate with PLAIN or SCRAM.
func (s *Settings) usePassword(values map[string]string, module auth.LoginModule) error {
	user, password := module.Options["username"], module.Options["password"]
	if user == "" || password == "" {
		return errors.New(`sasl.jaas.config: write ...LoginModule required username="NAME" password="PASSWORD"; (JAAS files are not read)`)
	}
	s.User = user
	a := scram.Auth{User: user, Pass: password, IsToken: strings.EqualFold(module.Options["tokenauth"], "true")}
	switch values["sasl.mechanism"] {
	case auth.Plain:
		s.SASL = plain.Auth{User: user, Pass: password}.AsMechanism()
	case auth.SHA256.String():
		s.SASL = a.AsSha256Mechanism()
	default:
		s.SASL = a.AsSha512Mechanism()
	}
	return nil
}
