package certs

import (
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Options has the sources of certificates and the requirements for peers.
type Options struct {
	Keys  Source // private key and certificate chain; may be empty for clients
	Trust Source // CAs that must have signed the peers' certificates; the system's if empty

	ClientAuth   tls.ClientAuthType
	MinVersion   uint16
	MaxVersion   uint16
	CipherSuites []uint16 // for TLS 1.2; nil means the default of crypto/tls
	// AnyName disables the check that a server's certificate has the host name of the connection.
	AnyName bool
	// NewNames and FewerNames are ssl.allow.dn.changes and ssl.allow.san.changes.
	NewNames, FewerNames bool
	// Warnings has messages for the log about unavailable options.
	Warnings []string

	Now func() time.Time // default time.Now
}

// Source is a key store or a trust store.
type Source struct {
	Setting     string // setting that defines the source, for error messages
	File        string // path of the file, or else
	PEM         string // content in PEM format
	Password    string
	KeyPassword string // of the private key, if it differs
}

func (s *Source) given() bool { return s.File != "" || s.PEM != "" }

// SettingError is an error about the value of a setting, or the file that it names.
type SettingError struct {
	Setting string // without a listener's prefix
	Err     error
}

func (e *SettingError) Error() string { return e.Setting + ": " + e.Err.Error() }

// Unwrap returns the error without the name of the setting.
func (e *SettingError) Unwrap() error { return e.Err }

func wrong(setting, format string, args ...any) error {
	return &SettingError{setting, fmt.Errorf(format, args...)}
}

// FromSettings reads the ssl.* settings of a Kafka broker or client. lookup returns a setting's value and whether it is
// set, because an empty ssl.endpoint.identification.algorithm differs from a missing one.
func FromSettings(lookup func(setting string) (text string, given bool)) (Options, error) {
	get := func(setting string) string {
		text, _ := lookup(setting)
		return text
	}
	identify, given := lookup("ssl.endpoint.identification.algorithm")
	o := Options{
		AnyName:  given && identify == "",
		NewNames: get("ssl.allow.dn.changes") == "true", FewerNames: get("ssl.allow.san.changes") == "true",
	}
	key, chain := get("ssl.keystore.key"), get("ssl.keystore.certificate.chain")
	o.Keys = Source{
		Setting: "ssl.keystore.location", File: get("ssl.keystore.location"),
		Password: get("ssl.keystore.password"), KeyPassword: get("ssl.key.password"),
	}
	switch {
	case key != "" && chain == "":
		return o, wrong("ssl.keystore.key", "the private key needs its certificate in ssl.keystore.certificate.chain")
	case key == "" && chain != "":
		return o, wrong("ssl.keystore.certificate.chain", "the certificate needs its private key in ssl.keystore.key")
	case key != "" && o.Keys.File != "":
		return o, wrong("ssl.keystore.key", "ssl.keystore.location names a key too: leave one of them out")
	case key != "":
		o.Keys.Setting, o.Keys.PEM = "ssl.keystore.key", key+"\n"+chain
	}
	o.Trust = Source{
		Setting: "ssl.truststore.location", File: get("ssl.truststore.location"), Password: get("ssl.truststore.password"),
	}
	if text := get("ssl.truststore.certificates"); text != "" {
		if o.Trust.File != "" {
			return o, wrong("ssl.truststore.certificates", "ssl.truststore.location names certificates too: leave one of them out")
		}
		o.Trust.Setting, o.Trust.PEM = "ssl.truststore.certificates", text
	}
	switch get("ssl.client.auth") {
	case "required":
		o.ClientAuth = tls.RequireAndVerifyClientCert
	case "requested":
		o.ClientAuth = tls.VerifyClientCertIfGiven
	}
	if o.ClientAuth != tls.NoClientCert && !o.Trust.given() {
		// Kafka uses Java's default CAs then, so that every owner of a certificate for a web site could connect.
		return o, wrong("ssl.client.auth", "name the certificates that sign those of the clients in ssl.truststore.location")
	}
	if err := o.setVersions(elements(get("ssl.enabled.protocols"))); err != nil {
		return o, err
	}
	return o, o.setSuites(elements(get("ssl.cipher.suites")))
}

// ClientOf returns the TLS configuration that the ssl.* options of a login module describe, as Kafka's modules have them for the
// issuer of tokens. It is nil without such options: the system's CAs count then.
func ClientOf(options map[string]string) (*tls.Config, error) {
	given := false
	o, err := FromSettings(func(setting string) (string, bool) {
		text, ok := options[setting]
		given = given || ok
		return text, ok
	})
	if err != nil || !given {
		return nil, err
	}
	s, err := Open(o)
	if err != nil {
		return nil, err
	}
	return s.Client(""), nil // the user of the configuration adds the server's name
}

func elements(list string) []string {
	return slices.DeleteFunc(strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' }), func(s string) bool { return s == "" })
}

// setVersions parses ssl.enabled.protocols; an empty list means the default. Versions before TLS 1.2 are ignored, as in
// Java.
func (o *Options) setVersions(names []string) error {
	o.MinVersion, o.MaxVersion = tls.VersionTLS12, tls.VersionTLS13
	if len(names) == 0 {
		return nil
	}
	tls12, tls13 := slices.Contains(names, "TLSv1.2"), slices.Contains(names, "TLSv1.3")
	switch {
	case !tls12 && !tls13:
		return wrong("ssl.enabled.protocols", "%s: TLSv1.2 or TLSv1.3 must be among them", strings.Join(names, ", "))
	case !tls13:
		o.MaxVersion = tls.VersionTLS12
	case !tls12:
		o.MinVersion = tls.VersionTLS13
	}
	return nil
}

var suiteName = regexp.MustCompile(`^(TLS|SSL)_[A-Z0-9_]{3,80}$`)

// setSuites parses ssl.cipher.suites. Go does not allow a choice of suites for TLS 1.3, so those only determine whether
// that version is enabled.
func (o *Options) setSuites(names []string) error {
	if len(names) == 0 {
		return nil
	}
	const setting = "ssl.cipher.suites"
	var missing []string
	has13 := false
	for _, name := range names {
		if !suiteName.MatchString(name) {
			return wrong(setting, "%.100q is not the name of a cipher suite, as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 is", name)
		}
		s := findSuite(name)
		switch {
		case s == nil:
			missing = append(missing, name)
		case slices.Contains(s.SupportedVersions, tls.VersionTLS13):
			has13 = true
		default:
			o.CipherSuites = append(o.CipherSuites, s.ID)
		}
	}
	if len(missing) > 0 {
		o.Warnings = append(o.Warnings, setting+": not available, and left out: "+strings.Join(missing, ", "))
	}
	if !has13 {
		o.MaxVersion = min(o.MaxVersion, tls.VersionTLS12)
	}
	if len(o.CipherSuites) == 0 {
		o.MinVersion = max(o.MinVersion, tls.VersionTLS13)
	}
	if o.MinVersion > o.MaxVersion {
		return wrong(setting, "none of these is available in a version of ssl.enabled.protocols: %s", strings.Join(names, ", "))
	}
	return nil
}

// findSuite returns a cipher suite by name. Among the insecure ones of crypto/tls it omits those that Java refuses too.
func findSuite(name string) *tls.CipherSuite {
	for _, s := range append(tls.CipherSuites(), tls.InsecureCipherSuites()...) {
		if s.Name == name && !strings.Contains(name, "_RC4_") && !strings.Contains(name, "_3DES_") {
			return s
		}
	}
	return nil
}

var errNoKey = errors.New("there is no private key in it")
