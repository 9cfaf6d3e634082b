package compat

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"millrace/internal/testkit/eventually"
)

// The realms of the KDC. The broker is in the first, which trusts the second, which trusts the third.
const (
	homeRealm    = "HOME.TEST"
	partnerRealm = "PARTNER.TEST"
	farRealm     = "FAR.TEST"
)

// aesTypes has the encryption types that the broker accepts.
var aesTypes = []string{"aes256-cts-hmac-sha1-96", "aes128-cts-hmac-sha1-96", "aes256-cts-hmac-sha384-192", "aes128-cts-hmac-sha256-128"}

// kdc is MIT's KDC on loopback, with its configuration and its databases in a temporary directory. The test's environment
// leads all programs to it, and they look nothing up in DNS.
type kdc struct {
	t         *testing.T
	dir, conf string
}

// newKDC starts a KDC with the principals alice in homeRealm, bob in partnerRealm and carol in farRealm. Each has a keytab of
// its name.
func newKDC(t *testing.T) *kdc {
	t.Helper()
	t.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin")
	need(t, "krb5kdc", "kdb5_util", "kadmin.local", "kinit", "kvno")
	k, address := &kdc{t: t, dir: t.TempDir()}, freeAddress(t)
	all := strings.Join(aesTypes, " ") + " camellia128-cts-cmac"
	text := fmt.Sprintf("[libdefaults]\ndefault_realm = %s\ndns_lookup_kdc = false\ndns_lookup_realm = false\ndns_uri_lookup = false\n"+
		"dns_canonicalize_hostname = false\nqualify_shortname = \"\"\nrdns = false\nudp_preference_limit = 1\n"+
		"permitted_enctypes = %s\ndefault_tkt_enctypes = %[2]s\ndefault_tgs_enctypes = %[2]s\n[domain_realm]\nlocalhost = %[1]s\n"+
		"[kdcdefaults]\nkdc_listen = %[3]s\nkdc_tcp_listen = %[3]s\n[logging]\ndefault = FILE:%[4]s\n[realms]\n", homeRealm, all, address, k.path("kdc.log"))
	for _, realm := range []string{homeRealm, partnerRealm, farRealm} {
		text += fmt.Sprintf("%s = {\nkdc = %s\ndatabase_name = %s\nkey_stash_file = %[3]s.stash\n}\n", realm, address, k.path(realm))
	}
	text += fmt.Sprintf("[capaths]\n%s = {\n%s = %s\n}\n", farRealm, homeRealm, partnerRealm)
	k.conf = k.write("krb5.conf", text)
	t.Setenv("KRB5_CONFIG", k.conf)
	t.Setenv("KRB5_KDC_PROFILE", k.conf)
	t.Setenv("KRB5CCNAME", "FILE:"+k.path("cache"))
	t.Setenv("KRB5RCACHEDIR", k.dir)
	for realm, user := range map[string]string{homeRealm: "alice", partnerRealm: "bob", farRealm: "carol"} {
		k.run("kdb5_util", "-r", realm, "-P", "master", "create", "-s")
		k.admin(realm, "addprinc -randkey +requires_preauth "+user+"@"+realm)
		k.admin(realm, "ktadd -k "+k.path(user)+" "+user+"@"+realm)
	}
	for realm, trusted := range map[string]string{homeRealm: partnerRealm, partnerRealm: farRealm} {
		k.admin(realm, "addprinc -pw trust krbtgt/"+realm+"@"+trusted)
		k.admin(trusted, "addprinc -pw trust krbtgt/"+realm+"@"+trusted)
	}
	server := exec.CommandContext(t.Context(), "krb5kdc", "-n", "-r", homeRealm, "-r", partnerRealm, "-r", farRealm)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // the end of the context has killed it
	eventually.True(k.t, "the KDC", func() bool {
		c, err := net.Dial("tcp", address)
		return err == nil && c.Close() == nil
	})
	k.admin(homeRealm, "addprinc -randkey kafka/localhost")
	k.rekey("broker", aesTypes[0])
	return k
}

func (k *kdc) path(name string) string { return filepath.Join(k.dir, name) }

func (k *kdc) write(name, text string) string {
	k.t.Helper()
	if err := os.WriteFile(k.path(name), []byte(text), 0o600); err != nil {
		k.t.Fatal(err)
	}
	return k.path(name)
}

func (k *kdc) run(program string, args ...string) string {
	k.t.Helper()
	return Run(k.t, shortRun, nil, "", program, args...)
}

func (k *kdc) admin(realm, command string) {
	k.t.Helper()
	k.run("kadmin.local", append([]string{"-r", realm, "-p", "test"}, strings.Fields(command)...)...)
}

// rekey gives the broker's principal a new key, adds it to a keytab, and makes its type that of the session keys.
func (k *kdc) rekey(keytab, keyType string) {
	k.t.Helper()
	k.admin(homeRealm, "ktadd -k "+k.path(keytab)+" -e "+keyType+":normal kafka/localhost")
	k.admin(homeRealm, "setstr kafka/localhost session_enctypes "+keyType)
}

// module returns the login module for a principal whose keytab has a name.
func (k *kdc) module(keytab, principal string) string {
	return fmt.Sprintf("com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab=%q principal=%q;", k.path(keytab), principal)
}

// broker starts a broker that has its login module in a JAAS file, and further settings.
func (k *kdc) broker(settings ...string) *server {
	k.t.Helper()
	_, port, _ := strings.Cut(freeAddress(k.t), ":")
	settings = append(settings, "listeners=SASL_PLAINTEXT://127.0.0.1:"+port, "advertised.listeners=SASL_PLAINTEXT://localhost:"+port,
		"group.initial.rebalance.delay.ms=0", "millrace.jaas.file="+k.write("jaas.conf", "KafkaServer {\n"+k.module("broker", "kafka/localhost")+"\n};\n"))
	s := newServerWith(k.t, "--config", k.write("server.properties", strings.Join(settings, "\n")))
	s.addr = "localhost:" + port
	return s
}

// clientFile writes the settings of a Java client or a command. module is alice's keytab if it is empty.
func (k *kdc) clientFile(s *server, module string) string {
	return k.write("client.properties", "bootstrap.servers="+s.addr+"\nsecurity.protocol=SASL_PLAINTEXT\nsasl.kerberos.service.name=kafka\n"+
		"sasl.jaas.config="+cmp.Or(module, k.module("alice", "alice@"+homeRealm)))
}
