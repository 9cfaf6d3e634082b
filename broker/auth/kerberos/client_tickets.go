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

	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/credentials"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"
)

// requestedTypes has the encryption types that the client asks the KDC for, in order of preference.
var requestedTypes = []int32{
	etypeID.AES256_CTS_HMAC_SHA1_96, etypeID.AES128_CTS_HMAC_SHA1_96, etypeID.AES256_CTS_HMAC_SHA384_192, etypeID.AES128_CTS_HMAC_SHA256_128,
}

// withoutFAST turns off an extension that Active Directory does not answer.
var withoutFAST = client.DisablePAFXFAST(true)

// ticketSource gets tickets from the KDC. It reads the keytab or the ticket cache each time, so a command that runs for
// days needs no renewal of its own.
type ticketSource struct {
	conf      profile
	principal string // with its realm; may be empty if keytab is
	keytab    string // path; "" if there is none
	cache     string // name of the ticket cache, which takes precedence; "" if it is not used
}

func newTicketSource(options map[string]string, conf profile) (s *ticketSource, err error) {
	s = &ticketSource{conf: conf, keytab: filePath(options["keyTab"])}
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
	_, err = s.open()
	return s, err
}

// fetch gets a ticket for a service, such as kafka/HOST.
func (s *ticketSource) fetch(service string) (_ *serviceTicket, err error) {
	defer survive(&err, errors.New("the KDC's response is malformed"))
	c, err := s.open()
	if err != nil {
		return nil, err
	}
	defer c.Destroy()
	t := &serviceTicket{client: c.Credentials.CName(), realm: c.Credentials.Domain(), fetched: time.Now()}
	if t.ticket, t.key, err = c.GetServiceTicket(service); err != nil {
		return nil, fmt.Errorf("%s@%s gets no Kerberos ticket for %s: %s", t.client.PrincipalNameString(), t.realm, service, explainKDC(err))
	}
	return t, checkKey("the ticket's session key", t.key)
}

// explainKDC returns the cause in an error of gokrb5, which has it only as text.
func explainKDC(err error) string {
	const staleKey = "the keytab does not have the key that the KDC has: write it again"
	for _, known := range [][2]string{
		{"KDC_ERR_S_PRINCIPAL_UNKNOWN", "the KDC does not know that service: connect to the host name in the broker's principal, and check sasl.kerberos.service.name"},
		{"KDC_ERR_C_PRINCIPAL_UNKNOWN", "the KDC does not know the client's principal"},
		{"KDC_ERR_PREAUTH_FAILED", staleKey},
		{"password/keytab incorrect", staleKey},
		{"KRB_AP_ERR_SKEW", "the clocks of this machine and the KDC differ by more than five minutes"},
	} {
		if strings.Contains(err.Error(), known[0]) {
			return known[1]
		}
	}
	causes := strings.Split(err.Error(), " < ") // the first cause comes last
	return causes[len(causes)-1]
}

// open returns a client of the KDC that has not sent anything yet.
func (s *ticketSource) open() (*client.Client, error) {
	if s.cache != "" {
		if c, err := s.withCache(); err == nil || s.keytab == "" {
			return c, err
		}
	}
	return s.withKeytab()
}

func (s *ticketSource) withCache() (_ *client.Client, err error) {
	if kind, _, typed := strings.Cut(s.cache, ":"); typed && !strings.Contains(kind, "/") {
		return nil, fmt.Errorf("the ticket cache %s is not a file, and only files can be read: export KRB5CCNAME=FILE:PATH, and run kinit", s.cache)
	}
	damaged := fmt.Errorf("%s is no ticket cache, or is damaged: run kinit", s.cache)
	defer survive(&err, damaged)
	content, err := readFile(s.cache)
	if err != nil {
		return nil, fmt.Errorf("ticket cache: %w: run kinit", err)
	}
	var cache credentials.CCache
	if !isWholeCache(content) || cache.Unmarshal(slices.Clip(content)) != nil { // gokrb5 would read on into the capacity
		return nil, damaged
	}
	realm := cache.GetClientRealm()
	owner := cache.GetClientPrincipalName().PrincipalNameString() + "@" + realm
	if s.principal != "" && s.principal != owner {
		return nil, fmt.Errorf("the ticket cache %s belongs to %q, not to %s: run kinit %[3]s", s.cache, owner, s.principal)
	}
	if granting, ok := cache.GetEntry(types.PrincipalName{NameString: []string{"krbtgt", realm}}); !ok || time.Now().After(granting.EndTime) {
		return nil, fmt.Errorf("the tickets in %s have expired: run kinit", s.cache)
	}
	c, err := client.NewFromCCache(&cache, s.config(), withoutFAST)
	if err != nil {
		return nil, damaged
	}
	return c, nil
}

func (s *ticketSource) withKeytab() (*client.Client, error) {
	ring, err := readKeyring(s.keytab, s.principal)
	if err != nil {
		return nil, err
	}
	// The KDC uses the newest key, of the first requested type that it has. gokrb5 would choose by the entries' times.
	name, realm, _ := strings.Cut(s.principal, "@")
	table, conf := keytab.New(), s.config()
	var have []int32
	for _, k := range ring.usable {
		if slices.Contains(have, k.KeyType) || k.version != ring.usable[0].version {
			continue
		}
		have = append(have, k.KeyType)
		table.Entries = slices.Grow(table.Entries, 1)[:len(have)] // the type of the entries is not exported
		e := &table.Entries[len(have)-1]
		e.Principal.Realm, e.Principal.Components, e.Timestamp, e.Key, e.KVNO = realm, strings.Split(name, "/"), time.Now(), k.key, k.version
	}
	others := slices.DeleteFunc(slices.Clone(requestedTypes), func(id int32) bool { return slices.Contains(have, id) })
	conf.LibDefaults.DefaultTktEnctypeIDs = append(have, others...)
	return client.NewWithKeytab(name, realm, table, conf, withoutFAST), nil
}

// config returns the parts of krb5.conf that say where the KDCs are.
func (s *ticketSource) config() *config.Config {
	c := config.New()
	defaults := &c.LibDefaults
	defaults.DefaultRealm, defaults.DefaultTGSEnctypeIDs = s.conf.defaultRealm(), requestedTypes
	lookup := strings.ToLower(cmp.Or(s.conf.get("libdefaults", "dns_lookup_kdc"), s.conf.get("libdefaults", "dns_fallback")))
	defaults.DNSLookupKDC = !slices.Contains([]string{"false", "no", "n", "off", "0", "nil"}, lookup) // only for realms without a kdc line
	// gokrb5 reads only 4 KiB of a datagram, so TCP comes first. With the limit 1 it would not fall back to UDP.
	defaults.UDPPreferenceLimit = 2
	for _, r := range slices.Backward(s.conf) { // the first value takes precedence
		switch {
		case len(r.path) == 2 && r.path[0] == "domain_realm":
			c.DomainRealm[strings.ToLower(r.path[1])] = r.value
		case len(r.path) == 3 && r.path[0] == "realms" && r.path[2] == "kdc":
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
