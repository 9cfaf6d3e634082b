package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/eventually"
)

// The source ends each session after three seconds, and the brokers here have neither the keytab nor krb5.conf. franz-go
// authenticates again a second early, which brokers allow once a second.
func TestKerberosMirrorAuthenticatesAgainWithoutItsFiles(t *testing.T) {
	k := newKDC(t)
	source := k.broker("connections.max.reauth.ms=3000")
	producer := franz(t, source.addr, kgo.SASL(k.franzGo()), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation())
	t.Setenv("KRB5_CONFIG", os.DevNull)
	here := newServer(t)
	t.Setenv("KRB5_CONFIG", k.conf)
	copied := func(want int64) {
		t.Helper()
		if err := producer.ProduceSync(t.Context(), kgo.StringRecord("v")).FirstErr(); err != nil {
			t.Fatal(err)
		}
		admin := kadm.NewClient(franz(t, here.addr))
		eventually.True(t, "the copy", func() bool {
			ends, err := admin.ListEndOffsets(t.Context(), "t")
			return err == nil && ends["t"][0].Offset == want
		})
	}
	millrace(t, "topic", "create", "t", "--partitions", "1", "--command-config", k.clientFile(source, ""))
	start := []string{"mirror", "start", "old", "--data-dir", filepath.Join(here.dir, "data"), "--from-config"}

	k.kinit("alice", homeRealm)
	cache := k.clientFile(source, "com.sun.security.auth.module.Krb5LoginModule required useTicketCache=true;")
	if _, err := tryMillrace(t, append(start, cache)...); err == nil || !strings.Contains(err.Error(), "brokers cannot renew them") {
		t.Errorf("a ticket cache: %v", err)
	}
	millrace(t, append(start, k.clientFile(source, ""))...)
	if err := os.Remove(k.path("alice")); err != nil {
		t.Fatal(err)
	}
	copied(1)
	logins := source.number("millrace_logins_total")
	eventually.True(t, "new sessions", func() bool { return source.number("millrace_logins_total") >= logins+3 })
	copied(2)
	here.stop()
	here.start() // it gets new tickets with what the metadata has
	copied(3)
}
