package schemas

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"millrace/broker/config"
	"millrace/broker/security/certs"
	"millrace/internal/dial"
	"millrace/tools/millrace/cli"
)

const (
	addressFlag = "schema-registry"
	configFlag  = "schema-registry-config"
	valuesFlag  = "decode-values-only"

	// The settings have the names of Confluent's clients.
	settingPrefix   = "schema.registry."
	addressSetting  = settingPrefix + "url"
	userInfoSetting = "basic.auth.user.info"
	tokenSetting    = "bearer.auth.token"
	sourceSetting   = "basic.auth.credentials.source"
)

// Options are the flags that name a registry.
type Options struct {
	address, configFile string
	valuesOnly          bool
}

// Flags returns the flags of o. The caller adds their variables.
func (o *Options) Flags() *pflag.FlagSet {
	flags := pflag.NewFlagSet("schemas", pflag.ContinueOnError)
	flags.StringVar(&o.address, addressFlag, "", "`URL` of a schema registry, to show Avro, Protobuf and JSON Schema records as JSON")
	flags.StringVar(&o.configFile, configFlag, "", "`file` with "+addressSetting+", "+userInfoSetting+" and "+settingPrefix+"ssl.truststore.location")
	flags.BoolVar(&o.valuesOnly, valuesFlag, false, "decode only values with the schema registry, not keys: a numeric key can look like a schema id")
	return flags
}

// Open returns the registry, or nil if the options name none. It sends no request. variables are what the file may refer to.
func (o *Options) Open(variables config.Sources) (*Registry, error) {
	if *o == (Options{}) {
		return nil, nil
	}
	settings, err := o.readSettings(variables)
	if err != nil {
		return nil, cli.Usagef("--%s: %w", configFlag, err)
	}
	a, err := newAPI(o.address, settings)
	if err != nil {
		for _, mistake := range valueMistakes(settings) {
			err = fmt.Errorf("%w; %s", err, mistake)
		}
		return nil, cli.Usagef("schema registry: %w", err)
	}
	return &Registry{
		api: a, file: newSettingsFile(o.configFile, settings), valuesOnly: o.valuesOnly, now: time.Now,
		cache: map[lookup]*entry{}, shared: map[digest]*sharedSchema{},
	}, nil
}

func (o *Options) readSettings(variables config.Sources) (map[string]string, error) {
	if o.configFile == "" {
		return nil, nil
	}
	f, err := os.Open(o.configFile)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	return variables.ReadProperties(f, o.configFile)
}

// newAPI takes the addresses of the flag, or else those of the file. Its errors do not quote one, because it may have a password.
func newAPI(flag string, settings map[string]string) (_ *api, err error) {
	addresses := strings.TrimSpace(cmp.Or(flag, settings[addressSetting]))
	switch {
	case addresses == "":
		return nil, fmt.Errorf("its address is missing: add --%s URL, or %s to the file", addressFlag, addressSetting)
	case strings.Contains(flag, "@"):
		return nil, fmt.Errorf("the address must have no credentials, which other users could see: write %s=USER:PASSWORD into the file of --%s", userInfoSetting, configFlag)
	case quotedValue.MatchString(flag):
		return nil, errors.New("the quotes around the address are read as part of it")
	}
	a := &api{requestTime: requestTime}
	for address := range strings.SplitSeq(strings.TrimSuffix(addresses, ","), ",") {
		s, err := newServer(strings.TrimSpace(address), settings)
		if err != nil {
			return nil, err
		}
		a.servers = append(a.servers, s)
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, IdleConnTimeout: time.Minute, MaxIdleConnsPerHost: requestsAtOnce, MaxResponseHeaderBytes: 64 << 10,
		DialContext: dial.Dialer{}.DialContext,
	}
	if transport.TLSClientConfig, err = certs.ClientOf(tlsSettings(settings)); err != nil {
		return nil, err
	}
	a.client = &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	return a, nil
}

// knownPath matches the paths under which registries have Confluent's API.
var knownPath = regexp.MustCompile(`^(/apis/ccompat/v\d+|/contexts/[^/]+)?/*$`)

func newServer(address string, settings map[string]string) (*server, error) {
	u, err := url.Parse(address)
	switch {
	case strings.Contains(address, "@") && (err != nil || u.User == nil || strings.Contains(u.Path, "@")):
		return nil, fmt.Errorf("the address has credentials that a URL cannot hold: write %s=USER:PASSWORD instead", userInfoSetting)
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.ContainsAny(address, "?# "):
		return nil, errors.New("write an address such as http://localhost:8081, or several with commas between them")
	}
	s, inURL := new(server), ""
	if password, _ := u.User.Password(); u.User != nil {
		inURL, u.User = u.User.Username()+":"+password, nil
	}
	s.base = strings.TrimRight(u.String(), "/")
	s.apicurio = apicurioPath.MatchString(s.base)
	s.unproven.Store(!knownPath.MatchString(u.Path))
	s.authorization, err = authorization(settings, inURL)
	return s, err
}

// authorization returns the header for the credentials of a file. Those in its address count first, as in Confluent's clients.
func authorization(settings map[string]string, inURL string) (string, error) {
	get := func(name string) string {
		return strings.TrimSpace(cmp.Or(settings[settingPrefix+name], settings[name]))
	}
	user, token := get(userInfoSetting), get(tokenSetting)
	if inURL != "" && (user == "" || get(sourceSetting) != "USER_INFO") {
		user = inURL
	}
	switch {
	case user != "" && token != "":
		return "", fmt.Errorf("%s and %s exclude each other", userInfoSetting, tokenSetting)
	case token != "":
		return "Bearer " + token, nil
	case user == "":
		return "", nil
	case !strings.Contains(user, ":"):
		return "", fmt.Errorf("%s: write USER:PASSWORD", userInfoSetting)
	default:
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(user)), nil
	}
}

// tlsSettings returns the registry's ssl.* settings without their prefix. Those that have no prefix are for Kafka, whose file may be the same.
func tlsSettings(settings map[string]string) map[string]string {
	own := map[string]string{}
	for name, value := range settings {
		if rest, ok := strings.CutPrefix(name, settingPrefix+"ssl."); ok {
			own["ssl."+rest] = value
		}
	}
	return own
}
