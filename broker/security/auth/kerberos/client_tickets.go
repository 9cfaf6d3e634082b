package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
)

// requestedTypes has the encryption types that the client asks the KDC for, in order of preference.
var requestedTypes = []int32{
	etypeID.AES256_CTS_HMAC_SHA1_96, etypeID.AES128_CTS_HMAC_SHA1_96, etypeID.AES256_CTS_HMAC_SHA384_192, etypeID.AES128_CTS_HMAC_SHA256_128,
}

// ticketSource gets tickets from the KDC. It reads the keytab or the ticket cache each time, so a command that runs for
// days needs no renewal of its own.
type ticketSource struct {
	conf      profile
	kdcs      kdcs
	principal string   // with its realm; may be empty if keytab is
	keytab    string   // path; "" if there is none
	cache     string   // name of the ticket cache, which takes precedence; "" if it is not used
	imported  *keyring // replaces keytab and cache; nil unless the source is from ImportClient
}

func newTicketSource(options map[string]string, conf profile) (s *ticketSource, err error) {
	s = &ticketSource{conf: conf, keytab: filePath(options["keyTab"])}
	s.findKDCs()
	if name := options["principal"]; name != "" {
		if s.principal, err = conf.qualify(name); err != nil {
			return nil, err
		}
	}
	if strings.EqualFold(options["useKeyTab"], "false") {
		s.keytab = ""
	}
	switch {
	case s.keytab != "" && s.principal == "":
		return nil, errors.New(`the option keyTab needs the option principal="NAME@REALM"`)
	case strings.EqualFold(options["useTicketCache"], "true"):
		uid := strconv.Itoa(os.Getuid())
		name := cmp.Or(options["ticketCache"], os.Getenv("KRB5CCNAME"), conf.get("libdefaults", "default_ccache_name"), "/tmp/krb5cc_%{uid}")
		s.cache = filePath(strings.NewReplacer("%{uid}", uid, "%{euid}", uid).Replace(name))
	case s.keytab == "":
		return nil, errors.New(`Krb5LoginModule needs useTicketCache=true, or useKeyTab=true keyTab="FILE" principal="NAME@REALM"`)
	}
	return s, s.check()
}

// findKDCs reads from the profile where the KDCs are.
func (s *ticketSource) findKDCs() {
	s.kdcs = kdcs{config: s.config(), timeout: kdcTimeout, answered: map[string]route{}}
}

// check returns an error unless the ticket cache or the keytab can be used.
func (s *ticketSource) check() error {
	if s.cache != "" {
		if _, err := readCache(s.cache, s.principal); err == nil || s.keytab == "" {
			return err
		}
	}
	_, err := readKeyring(s.keytab, s.principal)
	return err
}

// fetch gets a ticket for a service, such as kafka/HOST.
func (s *ticketSource) fetch(service string) (_ *heldTicket, err error) {
	defer survive(&err, errors.New("the KDC's response is malformed"))
	t, err := s.start(service)
	if err != nil {
		return nil, err
	}
	if t.grants() != "" {
		client := t.client.PrincipalNameString() + "@" + t.realm
		if t, err = s.serviceTicket(t, service); err != nil {
			return nil, noTicket(client, service, err)
		}
	}
	t.fetched = time.Now()
	return t, checkKey("the ticket's session key", t.key)
}

// start returns the cache's ticket for a service, or else a ticket-granting ticket from the cache or for the keytab.
func (s *ticketSource) start(service string) (*heldTicket, error) {
	if s.cache != "" {
		var t *heldTicket
		cache, err := readCache(s.cache, s.principal)
		if err == nil {
			t, err = cache.ticketFor(service)
		}
		if err == nil || s.keytab == "" {
			return t, err
		}
	}
	ring, err := s.keys()
	if err != nil {
		return nil, err
	}
	t, err := s.kdcs.login(s.principal, ring)
	if err != nil {
		return nil, noTicket(s.principal, service, err)
	}
	return t, nil
}

// noTicket returns the error for a failed exchange with a KDC.
func noTicket(client, service string, err error) error {
	causes := strings.Split(err.Error(), " < ") // in the errors of gokrb5 the first cause comes last
	cause := causes[len(causes)-1]
	switch {
	case refusedWith(err, errorcode.KDC_ERR_C_PRINCIPAL_UNKNOWN):
		cause = "the KDC does not know the client's principal"
	case refusedWith(err, errorcode.KDC_ERR_PREAUTH_FAILED):
		cause = errStaleKey.Error()
	case refusedWith(err, errorcode.KRB_AP_ERR_SKEW):
		cause = "the clocks of this machine and the KDC differ by more than five minutes"
	}
	return fmt.Errorf("%s gets no Kerberos ticket for %s: %s", client, service, cause)
}

// config returns the parts of krb5.conf that say where the KDCs are.
func (s *ticketSource) config() *config.Config {
	c := config.New()
	defaults := &c.LibDefaults
	defaults.DefaultRealm, defaults.DefaultTGSEnctypeIDs = s.conf.defaultRealm(), requestedTypes
	lookup := strings.ToLower(cmp.Or(s.conf.get("libdefaults", "dns_lookup_kdc"), s.conf.get("libdefaults", "dns_fallback")))
	defaults.DNSLookupKDC = !slices.Contains([]string{"false", "no", "n", "off", "0", "nil"}, lookup) // only for realms without a kdc line
	for _, r := range slices.Backward(s.conf) {
		if len(r.path) == 3 && r.path[0] == "realms" && r.path[2] == "kdc" {
			i := slices.IndexFunc(c.Realms, func(known config.Realm) bool { return known.Realm == r.path[1] })
			if i < 0 {
				i, c.Realms = len(c.Realms), append(c.Realms, config.Realm{Realm: r.path[1]})
			}
			c.Realms[i].KDC = append(c.Realms[i].KDC, withPort(r.value))
		}
	}
	return c
}

// withPort adds the port of Kerberos to the address of a KDC that has none.
func withPort(address string) string {
	if strings.LastIndexByte(address, ':') > strings.LastIndexByte(address, ']') {
		return address
	}
	return address + ":88"
}
