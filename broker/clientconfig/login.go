package clientconfig

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"millrace/broker/auth"
	"millrace/broker/certs"
	"millrace/broker/config"
)

// LoginBytesMax is the size of the largest login. Java's list of public CAs fits.
const LoginBytesMax = 512 << 10

// A login has the content of each store in base64, instead of its location. The metadata keeps these names.
const (
	trustContent = "ssl.truststore.content"
	keysContent  = "ssl.keystore.content"
)

// portable has the settings that mean the same on every machine.
var portable = []string{
	"security.protocol", "sasl.mechanism", "sasl.jaas.config",
	"ssl.truststore.password", "ssl.truststore.certificates",
	"ssl.keystore.password", "ssl.keystore.key", "ssl.keystore.certificate.chain", "ssl.key.password",
	"ssl.endpoint.identification.algorithm", "ssl.enabled.protocols", "ssl.cipher.suites",
}

// Login returns the settings in a form that names no file, so that another machine can use them. It contains the
// secrets. The form is a JSON object of settings.
func (s *Settings) Login() ([]byte, error) {
	login := map[string]string{}
	if s == nil || s.Protocol == "PLAINTEXT" {
		return json.Marshal(login)
	}
	for _, name := range portable {
		if value, given := s.values[name]; given {
			login[name] = value
		}
	}
	for _, content := range []string{trustContent, keysContent} {
		location := strings.TrimSuffix(content, "content") + "location"
		if file := s.values[location]; file != "" && s.Store != nil {
			text, err := os.ReadFile(file)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", location, err)
			}
			login[content] = base64.StdEncoding.EncodeToString(text)
		}
	}
	if err := checkLogin(login); err != nil {
		return nil, err
	}
	text, err := json.Marshal(login)
	if len(text) > LoginBytesMax {
		return nil, fmt.Errorf("the trust store and the key store take %d KiB, and the limit is %d KiB: keep only the certificates that this connection needs", len(text)>>10, LoginBytesMax>>10)
	}
	return text, err
}

// FromLogin returns the settings whose Login is text. An empty text means neither TLS nor SASL.
func FromLogin(text []byte) (*Settings, error) {
	var login map[string]string
	// The decoder's error is left out, because it may quote a secret.
	if len(text) > LoginBytesMax || len(text) > 0 && json.Unmarshal(text, &login) != nil {
		return nil, errors.New("the client settings are malformed")
	}
	if err := checkLogin(login); err != nil {
		return nil, err
	}
	trust, keys := login[trustContent], login[keysContent]
	delete(login, trustContent)
	delete(login, keysContent)
	return newSettings(login, func(o certs.Options) (*certs.Store, error) {
		if err := errors.Join(fill(&o.Trust, trust), fill(&o.Keys, keys)); err != nil {
			return nil, err
		}
		return certs.Open(o)
	})
}

// checkLogin refuses all that could make its reader open a file or call another service.
func checkLogin(login map[string]string) error {
	for name := range login {
		if !slices.Contains(portable, name) && name != trustContent && name != keysContent {
			return fmt.Errorf("brokers do not accept the client setting %.100q", name)
		}
	}
	mechanism, usesSASL := login["sasl.mechanism"], strings.HasPrefix(strings.ToUpper(login["security.protocol"]), "SASL")
	if usesSASL && !slices.Contains([]string{auth.Plain, auth.SHA256.String(), auth.SHA512.String()}, mechanism) {
		return fmt.Errorf("brokers cannot authenticate with sasl.mechanism %.50q: use SCRAM, PLAIN or a client certificate", config.WithoutSecrets(mechanism))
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
		store.PEM = string(content)
	}
	return nil
}
