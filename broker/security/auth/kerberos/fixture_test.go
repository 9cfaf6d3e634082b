package kerberos

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"millrace/broker/security/auth"
	"millrace/internal/testkit/must"
)

const broker = "kafka/host@CORP"

// keyOf returns a key that consists of one letter.
func keyOf(keyType int32, letter byte) key {
	return key{KeyType: keyType, KeyValue: bytes.Repeat([]byte{letter}, max(16, aesTypes[keyType].keyBytes))}
}

type entry struct {
	principal string
	version   uint32
	key       key
}

func keytabOf(entries ...entry) []byte {
	table := keytab.New()
	table.Entries = slices.Grow(table.Entries, len(entries))[:len(entries)]
	for i, from := range entries {
		e := &table.Entries[i]
		name, realm, _ := strings.Cut(from.principal, "@")
		e.Principal.Realm, e.Principal.Components, e.Key, e.KVNO = realm, strings.Split(name, "/"), from.key, from.version
		e.Principal.NumComponents = int16(len(e.Principal.Components))
	}
	return must.Get(table.Marshal())
}

func write(t testing.TB, path string, content []byte) string {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// fixture is an acceptor with a clock that the test sets.
type fixture struct {
	*Acceptor
	time   time.Time
	logged bytes.Buffer
}

func settingsOf(t testing.TB, content []byte) auth.KerberosSettings {
	dir := t.TempDir()
	return auth.KerberosSettings{
		Principal: broker, Keytab: write(t, filepath.Join(dir, "keytab"), content), ConfigFile: write(t, filepath.Join(dir, "krb5.conf"), nil),
		Rules: must.Get(auth.ParseLocalRules([]string{"DEFAULT"})), Reserved: []string{"admin"},
	}
}

// newFixture returns an acceptor with a key of version 3 for each AES type, and with further entries.
func newFixture(t testing.TB, more ...entry) *fixture {
	for keyType := range aesTypes {
		more = append(more, entry{broker, 3, keyOf(keyType, 'K')})
	}
	f := &fixture{time: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)}
	f.Acceptor = must.Get(Open(settingsOf(t, keytabOf(more...)), NewReplayCache(), func() time.Time { return f.time }, slog.New(slog.NewTextHandler(&f.logged, nil))))
	return f
}

// attempt has the parts of a client's first token, which a test may change.
type attempt struct {
	service       string
	serviceKey    key
	version       int
	ticket        messages.EncTicketPart
	authenticator types.Authenticator
	sealed        func(*messages.APReq)
}

func (f *fixture) attempt(keyType int32) *attempt {
	a := &attempt{
		service: "kafka/host", serviceKey: keyOf(keyType, 'K'), version: 3,
		ticket:        messages.EncTicketPart{Flags: types.NewKrbFlags(), Key: keyOf(keyType, 'S'), AuthTime: f.time, EndTime: f.time.Add(time.Hour)},
		authenticator: types.Authenticator{AVNO: 5, Cksum: gssChecksum(0), CTime: f.time, Cusec: 7, SeqNumber: 42},
	}
	return a.as("alice", "CORP")
}

func (a *attempt) as(name, realm string) *attempt {
	a.ticket.CName, a.ticket.CRealm = types.NewPrincipalName(1, name), realm
	a.authenticator.CName, a.authenticator.CRealm = a.ticket.CName, realm
	return a
}

func (a *attempt) token() []byte {
	plain := asn1tools.AddASNAppTag(must.Get(asn1.Marshal(a.ticket)), asnAppTag.EncTicketPart)
	ticket := messages.Ticket{
		TktVNO: 5, Realm: "CORP", SName: types.NewPrincipalName(1, a.service),
		EncPart: must.Get(crypto.GetEncryptedData(plain, a.serviceKey, keyusage.KDC_REP_TICKET, a.version)),
	}
	r := must.Get(messages.NewAPReq(ticket, a.ticket.Key, a.authenticator))
	if a.sealed != nil {
		a.sealed(&r)
	}
	return must.Get(frame(apRequest, must.Get(r.Marshal())))
}

// next runs a step to its end.
func next(x auth.Exchange, message []byte) auth.Step {
	step := x.Next(message)
	if step.Later != nil {
		clear(message) // the broker reuses the buffer
		return step.Later(context.Background())
	}
	return step
}

func (f *fixture) first(token []byte) auth.Step { return next(f.NewExchange(), bytes.Clone(token)) }

func wantError(t testing.TB, what string, err error, text string) {
	t.Helper()
	if text == "" && err != nil || text != "" && (err == nil || !strings.Contains(err.Error(), text)) {
		t.Errorf("%s: %v, want %q", what, err, text)
	}
}
