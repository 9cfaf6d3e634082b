package compat

import (
	"os"
	"strings"
	"testing"
)

const cacheModule = "com.sun.security.auth.module.Krb5LoginModule required useTicketCache=true;"

// rewriteConf replaces a text in the krb5.conf of the programs that start from now on.
func (k *kdc) rewriteConf(old, text string) {
	k.t.Helper()
	conf, err := os.ReadFile(k.conf)
	if err != nil || !strings.Contains(string(conf), old) {
		k.t.Fatalf("krb5.conf lacks %q: %v", old, err)
	}
	k.write("krb5.conf", strings.Replace(string(conf), old, text, 1))
}

func TestKerberosCommandsFindTheBrokersRealmAndTakeAServiceTicket(t *testing.T) {
	k := newKDC(t)
	s := k.broker("sasl.kerberos.principal.to.local.rules=RULE:[1:$1]")
	k.rewriteConf("localhost = "+homeRealm, "")
	millrace(t, "topic", "list", "--command-config", k.clientFile(s, k.module("bob", "bob@"+partnerRealm)))
	millrace(t, "topic", "list", "--command-config", k.clientFile(s, k.module("carol", "carol@"+farRealm)))

	k.run("kinit", "-kt", k.path("alice"), "-S", "kafka/localhost", "alice")
	millrace(t, "topic", "list", "--command-config", k.clientFile(s, cacheModule))
	k.run("kinit", "-kt", k.path("alice"), "-S", "alice", "alice")
	if out, err := tryMillrace(t, "topic", "list", "--command-config", k.clientFile(s, cacheModule)); err == nil || !strings.Contains(out+err.Error(), "no ticket-granting ticket") {
		t.Errorf("a ticket for another service: %v\n%s", err, out)
	}
	millrace(t, "topic", "list", "--command-config", k.clientFile(s, strings.Replace(k.module("alice", "alice"), "storeKey", "useTicketCache", 1)))

	k.rewriteConf("default_realm = "+homeRealm, "default_realm = "+farRealm)
	out, err := tryMillrace(t, "topic", "list", "--command-config", k.clientFile(s, k.module("bob", "bob@"+partnerRealm)))
	if err == nil || !strings.Contains(out+err.Error(), "[domain_realm]") {
		t.Errorf("nothing names the broker's realm: %v\n%s", err, out)
	}
}
