package schemas

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"millrace/broker/certs"
	"millrace/broker/config"
	"millrace/tools/millrace/cli"
)

const (
	addressFlag = "schema-registry"
	configFlag  = "schema-registry-config"

	// The settings have the names of Confluent's clients.
	settingPrefix   = "schema.registry."
	addressSetting  = settingPrefix + "url"
	userInfoSetting = "basic.auth.user.info"
	tokenSetting    = "bearer.auth.token"
)

// Options are the flags that name a registry.
type Options struct {
	address, configFile string
}

// Flags returns the flags of o. The caller adds their variables.
func (o *Options) Flags() *pflag.FlagSet {
	flags := pflag.NewFlagSet("schemas", pflag.ContinueOnError)
	flags.StringVar(&o.address, addressFlag, "", "`URL` of a schema registry, to show Avro, Protobuf and JSON Schema records as JSON")
	flags.StringVar(&o.configFile, configFlag, "", "`file` with "+addressSetting+", "+userInfoSetting+" and "+settingPrefix+"ssl.truststore.location")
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
	a, err := newAPI(cmp.Or(o.address, settings[addressSetting]), settings)
	if err != nil {
		return nil, cli.Usagef("schema registry: %w", err)
	}
	return &Registry{api: a, file: newSettingsFile(o.configFile, settings), now: time.Now, cache: map[int32]*entry{}}, nil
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

// newAPI returns errors that do not quote the address, because it may have a password.
func newAPI(address string, settings map[string]string) (*api, error) {
	base, err := url.Parse(strings.TrimSpace(address))
	switch {
	case address == "":
		return nil, fmt.Errorf("its address is missing: add --%s URL, or %s to the file", addressFlag, addressSetting)
	case strings.Contains(address, "@"):
		return nil, fmt.Errorf("the address must have no credentials, which other users could see: write %s=USER:PASSWORD into the file of --%s", userInfoSetting, configFlag)
	case err != nil || base.Scheme != "http" && base.Scheme != "https" || base.Host == "" || strings.ContainsAny(address, "?#,"):
		return nil, errors.New("write one address, such as http://localhost:8081")
	}
	a := &api{base: strings.TrimRight(base.String(), "/")}
	if a.authorization, err = authorization(settings); err != nil {
		return nil, err
	}
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, IdleConnTimeout: time.Minute, MaxResponseHeaderBytes: 64 << 10}
	if transport.TLSClientConfig, err = certs.ClientOf(tlsSettings(settings)); err != nil {
		return nil, err
	}
	a.client = &http.Client{Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	return a, nil
}

// authorization returns the header for the credentials of a file.
func authorization(settings map[string]string) (string, error) {
	get := func(name string) string {
		return strings.TrimSpace(cmp.Or(settings[settingPrefix+name], settings[name]))
	}
	switch user, token := get(userInfoSetting), get(tokenSetting); {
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
