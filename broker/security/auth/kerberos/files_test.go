package kerberos

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
	"millrace/internal/textfile"
)

func TestKeytabsThatCannotServe(t *testing.T) {
	good := keytabOf(entry{broker, 3, keyOf(18, 'K')})
	for content, want := range map[string]string{
		"":                         "no keytab",
		"BQIAAAA=\n":               "no keytab",
		string(good[:len(good)-5]): "no keytab",
		string(keytabOf(entry{broker, 3, keyOf(23, 'K')})):             "no AES key, only version 3 (rc4-hmac)",
		string(keytabOf(entry{"kafka/host@OTHER", 3, keyOf(18, 'K')})): `no key for kafka/host@CORP; the file has keys for ["kafka/host@OTHER"]`,
	} {
		_, err := Inspect(settingsOf(t, []byte(content)))
		if wantError(t, want, err, want); err != nil && strings.Contains(err.Error(), "KKKK") {
			t.Errorf("the error has a key: %v", err)
		}
	}
}

func TestSummary(t *testing.T) {
	s := settingsOf(t, keytabOf(entry{broker, 2, keyOf(17, 'O')}, entry{broker, 300, keyOf(18, 'K')}, entry{broker, 300, keyOf(23, 'R')}))
	want := Summary{broker, "host", "USERS", s.Keytab, "version 300 (aes256-cts-hmac-sha1-96), version 2 (aes128-cts-hmac-sha1-96)", "version 300 (rc4-hmac)"}
	s.Keytab = "FILE:" + s.Keytab
	write(t, s.ConfigFile, []byte("[libdefaults]\ndefault_realm=USERS"))
	if got, err := Inspect(s); got != want {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestAChangedKeytabIsReadAgain(t *testing.T) {
	f := newFixture(t)
	with := func(letter byte) error {
		a := f.attempt(18)
		a.serviceKey = keyOf(18, letter)
		return f.first(a.token()).Err
	}
	path := f.keytab.path
	wantError(t, "at first", with('K'), "")
	write(t, path, keytabOf(entry{broker, 4, keyOf(18, 'N')}))
	wantError(t, "the new key", with('N'), "")
	wantError(t, "the removed key", with('K'), "the client needs a new ticket")

	before := must.Get(os.Stat(path)).ModTime()
	wantError(t, "same size and time", os.Chtimes(write(t, path, keytabOf(entry{broker, 5, keyOf(18, 'M')})), before, before), "")
	f.time = f.time.Add(rereadInterval)
	wantError(t, "after a minute", with('M'), "")

	write(t, path, keytabOf(entry{broker, 6, keyOf(18, 'Z')})[:60])
	for range 3 {
		wantError(t, "with a damaged file", with('M'), "")
		f.time = f.time.Add(rereadInterval)
	}
	if log := f.logged.String(); strings.Count(log, "level=WARN") != 1 || strings.Contains(log, "ZZZZ") {
		t.Error(log)
	}
}

func TestProfilesOfDistributions(t *testing.T) {
	dir := t.TempDir()
	write(t, filepath.Join(dir, "realm.conf"), []byte("[libdefaults]\n default_realm = CORP\n"))
	write(t, filepath.Join(dir, "a.rpmsave"), []byte("[libdefaults]\n default_realm = OLD\n"))
	path := write(t, filepath.Join(t.TempDir(), "krb5.conf"), []byte(strings.ReplaceAll("\ufeffincludedir "+dir+"\nincludedir "+dir+`/absent
[libdefaults]
 dns_canonicalize_hostname = fallback
 # default_realm = EXAMPLE.COM
 default_realm = LATER
 dns_lookup_kdc = false
[realms]
 CORP = {
  v4_instance_convert = {
   kdc = other
  }
  kdc = one
  kdc = [::1]:750
 }
[domain_realm]
 .Corp.example = CORP
`, "\n", "\r\n")))
	conf := must.Get(readProfile(path))
	c := (&ticketSource{conf: conf}).config()
	if c.LibDefaults.DefaultRealm != "CORP" || c.LibDefaults.DNSLookupKDC || !slices.Equal(conf.realmsOf("a.corp.example", "OWN"), []string{"CORP"}) ||
		len(c.Realms) != 1 || !slices.Equal(c.Realms[0].KDC, []string{"[::1]:750", "one:88"}) {
		t.Errorf("%+v", c)
	}
	_, err := readProfile(write(t, path, []byte("include "+path)))
	wantError(t, "a circle", err, "includes itself")
}

func TestClientsWithoutCredentials(t *testing.T) {
	s := settingsOf(t, []byte{5, 4, 0})
	for want, options := range map[string]map[string]string{
		"needs useTicketCache=true":  {"principal": "a@CORP"},
		"needs the option principal": {"keyTab": s.Keytab},
		"has no realm":               {"keyTab": s.Keytab, "principal": "a"},
		"only files can be read":     {"useTicketCache": "true", "ticketCache": "KEYRING:persistent:0"},
		"is no ticket cache":         {"useTicketCache": "true", "ticketCache": "FILE:" + s.Keytab},
		"directory: run kinit":       {"useTicketCache": "true", "ticketCache": s.Keytab + ".absent"},
	} {
		_, err := NewClient(options, "kafka", s.ConfigFile)
		wantError(t, want, err, want)
	}
}

func FuzzFiles(f *testing.F) {
	f.Add(keytabOf(entry{broker, 3, keyOf(18, 'K')}, entry{broker, 2, keyOf(23, 'R')}))
	f.Add([]byte("include a\n[realms]\nA =\n{\nkdc* = \"a\"\n}*\n}\n[domain_realm]\n.a = A"))
	f.Add([]byte("\xc3="))
	f.Fuzz(func(t *testing.T, content []byte) {
		ring, err := parseKeyring(content, broker)
		if err == nil && (describe(ring.usable) == "" || slices.ContainsFunc(ring.usable, func(k versionedKey) bool { return checkKey("", k.key) != nil })) {
			t.Errorf("%+v", ring)
		}
		var s ticketSource
		err = parseProfile("krb5.conf", string(content), func(r relation) { s.conf = append(s.conf, r) }, func(string, bool) error { return nil })
		if err != nil && textfile.Check(textfile.Decode(content)) == nil {
			t.Errorf("a profile that is text was refused: %v", err)
		}
		s.config()
	})
}

func TestThePrincipalInAKeytabMayHaveAnotherCase(t *testing.T) {
	capitals := entry{"kafka/HOST@CORP", 4, keyOf(18, 'C')}
	for want, entries := range map[byte][]entry{
		'C': {capitals, {broker, 3, keyOf(23, 'R')}},
		'K': {capitals, {broker, 3, keyOf(18, 'K')}},
	} {
		if ring, err := parseKeyring(keytabOf(entries...), broker); err != nil || len(ring.usable) != 1 || ring.usable[0].KeyValue[0] != want {
			t.Errorf("want the key %c: %+v, %v", want, ring, err)
		}
	}
}

func TestProfilesOfAnyEditorAreRead(t *testing.T) {
	const text = "# Z\xfcrich\n[libdefaults]\ndefault_realm = CORP\n"
	var wide []byte
	for _, c := range []byte(text) {
		wide = append(wide, 0, c)
	}
	for _, saved := range []string{text, strings.ReplaceAll(text, "\n", "\r"), "\xfe\xff" + string(wide)} {
		if p, err := readProfile(write(t, filepath.Join(t.TempDir(), "krb5.conf"), []byte(saved))); err != nil || p.defaultRealm() != "CORP" {
			t.Errorf("%q: %v, %v", saved, p, err)
		}
	}
	for _, saved := range []string{strings.ReplaceAll(text, "CORP", "Z\xdcRICH"), string(wide)} {
		_, err := readProfile(write(t, filepath.Join(t.TempDir(), "krb5.conf"), []byte(saved)))
		wantError(t, "profile", err, "krb5.conf:3: the text is not UTF-8")
	}
}
