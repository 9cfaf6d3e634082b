package clientconfig

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"strings"

	"millrace/broker/config"
	"millrace/broker/security/auth"
	"millrace/broker/security/certs"
)

// LoginBytesMax is the size of the largest login. Java's list of public CAs fits.
const LoginBytesMax = 512 << 10

// A login has the content of each store in base64, instead of its location. The metadata keeps these names.
const (
	trustContent = "ssl.truststore.content"
	keysContent  = "ssl.keystore.content"
	// These are for the stores that the login module of OAUTHBEARER names.
	issuerTrustContent = "issuer.truststore.content"
	issuerKeysContent  = "issuer.keystore.content"
	// kerberosContent replaces the login module, the keytab and krb5.conf; see kerberos.Client.Export.
	kerberosContent = "kerberos.content"
)

// The settings whose files a login has, for the brokers and for the issuer of tokens.
var (
	brokerStores = map[string]string{"ssl.truststore.location": trustContent, "ssl.keystore.location": keysContent}
	issuerStores = map[string]string{"ssl.truststore.location": issuerTrustContent, "ssl.keystore.location": issuerKeysContent}
)

// tokenSettings are portable too, with OAUTHBEARER.
var tokenSettings = []string{tokenEndpoint, clientIDSetting, clientSecretSetting, scopeSetting}

// portable has the settings that mean the same on every machine.
var portable = []string{
	"security.protocol", "sasl.mechanism", "sasl.jaas.config",
	"ssl.truststore.password", "ssl.truststore.certificates",
	"ssl.keystore.password", "ssl.keystore.key", "ssl.keystore.certificate.chain", "ssl.key.password",
	"ssl.endpoint.identification.algorithm", "ssl.enabled.protocols", "ssl.cipher.suites",
}

// Login returns the settings in a form that needs no file of this machine, so that another one can use them. It contains the
// secrets. The form is a JSON object of settings.
func (s *Settings) Login() ([]byte, error) {
	login := map[string]string{}
	if s == nil || s.Protocol == "PLAINTEXT" {
		return json.Marshal(login)
	}
	s.copyTo(login, portable)
	if s.Store != nil {
		if err := readStores(login, s.values, brokerStores); err != nil {
			return nil, err
		}
	}
	if err := s.addCredentials(login); err != nil {
		return nil, err
	}
	text, err := json.Marshal(login)
	if len(text) > LoginBytesMax {
		return nil, fmt.Errorf("the trust store and the key store take %d KiB, and the limit is %d KiB: keep only the certificates that this connection needs", len(text)>>10, LoginBytesMax>>10)
	}
	return text, err
}

func (s *Settings) copyTo(login map[string]string, names []string) {
	for _, name := range names {
		if value, given := s.values[name]; given {
			login[name] = value
		}
	}
}

// readStores adds the content of the stores that some settings name.
func readStores(login, settings, stores map[string]string) error {
	for location, content := range stores {
		if file := settings[location]; file != "" {
			text, err := os.ReadFile(file)
			if err != nil {
				return fmt.Errorf("%s: %w", location, err)
			}
			login[content] = base64.StdEncoding.EncodeToString(text)
		}
	}
	return nil
}

// addCredentials adds what a mechanism needs to get new tokens or tickets for as long as the login is used.
func (s *Settings) addCredentials(login map[string]string) error {
	if m, ok := s.SASL.(kerberosMechanism); ok {
		text, err := m.Export()
		delete(login, "sasl.jaas.config")
		login["sasl.mechanism"], login[kerberosContent] = auth.GSSAPI, string(text)
		return err
	}
	if s.SASL == nil || s.SASL.Name() != auth.OAuthBearer {
		return nil
	}
	s.copyTo(login, tokenSettings)
	if encodesHeader(s.values) { // the login has the result, so that its readers need not know the setting
		login[clientIDSetting], login[clientSecretSetting] = clientCredentials(s.values, moduleOptions(login))
	}
	return readStores(login, moduleOptions(login), issuerStores)
}

// moduleOptions returns the options of sasl.jaas.config. newSettings reports a text that cannot be parsed.
func moduleOptions(login map[string]string) map[string]string {
	module, _ := auth.ParseLoginModule(login["sasl.jaas.config"])
	return module.Options
}

// FromLogin returns the settings whose Login is text. An empty text means neither TLS nor SASL. tokenFiles are the only files
// that they may read.
func FromLogin(text []byte, tokenFiles ...string) (*Settings, error) {
	var login map[string]string
	// The decoder's error is left out, because it may quote a secret.
	if len(text) > LoginBytesMax || len(text) > 0 && json.Unmarshal(text, &login) != nil {
		return nil, errors.New("the client settings are malformed")
	}
	if err := checkLogin(login, tokenFiles); err != nil {
		return nil, err
	}
	trust, keys := login[trustContent], login[keysContent]
	delete(login, trustContent)
	delete(login, keysContent)
	return newSettings(login, func(o certs.Options) (*certs.Store, error) { return openContent(o, trust, keys) })
}

// openContent opens stores that have their content, in base64, in place of their files.
func openContent(o certs.Options, trust, keys string) (*certs.Store, error) {
	if err := errors.Join(fill(&o.Trust, trust), fill(&o.Keys, keys)); err != nil {
		return nil, err
	}
	return certs.Open(o)
}

// checkLogin refuses all that could make its reader open a file, other than tokenFiles.
func checkLogin(login map[string]string, tokenFiles []string) error {
	known := slices.Concat(portable, tokenSettings, []string{trustContent, keysContent, issuerTrustContent, issuerKeysContent, kerberosContent})
	for name := range login {
		if !slices.Contains(known, name) {
			return fmt.Errorf("brokers do not accept the client setting %.100q", name)
		}
	}
	if !strings.HasPrefix(strings.ToUpper(login["security.protocol"]), "SASL") {
		return nil
	}
	switch mechanism := login["sasl.mechanism"]; {
	case mechanism == auth.OAuthBearer:
		return checkTokenLogin(login, tokenFiles)
	case mechanism == auth.GSSAPI && login[kerberosContent] != "":
	case !slices.Contains([]string{auth.Plain, auth.SHA256.String(), auth.SHA512.String()}, mechanism):
		return fmt.Errorf("the login has no credentials with which brokers can use sasl.mechanism %.50q", config.WithoutSecrets(mechanism))
	}
	return nil
}

func checkTokenLogin(login map[string]string, tokenFiles []string) error {
	options := moduleOptions(login)
	for location, content := range issuerStores {
		if options[location] != "" && login[content] == "" {
			return fmt.Errorf("the login lacks the content of %s in sasl.jaas.config", location)
		}
	}
	if endpoint, err := url.Parse(login[tokenEndpoint]); err == nil && endpoint.Scheme == "file" && !slices.Contains(tokenFiles, endpoint.Path) {
		return fmt.Errorf("brokers read a token only from a file in their setting millrace.mirror.token.files: add it there on every broker, or set %s to the https URL of the issuer", tokenEndpoint)
	}
	return nil
}

// fill gives a store its content. Package certs detects the format, even of what it is given as PEM.
func fill(store *certs.Source, encoded string) error {
	content, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil {
		return fmt.Errorf("the content of %s: %w", store.Setting, err)
	}
	if len(content) > 0 {
		store.File, store.PEM = "", string(content)
	}
	return nil
}
