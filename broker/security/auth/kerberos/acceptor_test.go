package kerberos

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"millrace/internal/testkit/must"
)

// The wrap tokens of gokrb5 serve as a second implementation.
func TestWholeExchanges(t *testing.T) {
	f := newFixture(t)
	for keyType := range aesTypes {
		for _, mutual := range []bool{false, true} {
			a, x := f.attempt(keyType), f.NewExchange()
			k, sequence := a.ticket.Key, uint64(42)
			if mutual {
				k = keyOf(17, 'U')
				a.authenticator.Cksum, a.authenticator.SubKey = gssChecksum(flagMutual), k
			}
			step := next(x, a.token())
			if mutual {
				var reply messages.APRep
				var part messages.EncAPRepPart
				wantError(t, "AP-REP", reply.Unmarshal(must.Get(unframe(apReply, step.Message))), "")
				wantError(t, "its content", part.Unmarshal(must.Get(decrypt(reply.EncPart.Cipher, a.ticket.Key, keyusage.AP_REP_ENCPART))), "")
				if !part.CTime.Equal(f.time) || part.Cusec != 7 || part.Subkey.KeyType != 0 {
					t.Errorf("AP-REP: %+v", part)
				}
				step, sequence = next(x, nil), uint64(part.SequenceNumber)
			}
			var w gssapi.WrapToken
			wantError(t, "offer", errors.Join(step.Err, w.Unmarshal(step.Message, true)), "")
			if !must.Get(w.Verify(k, keyusage.GSSAPI_ACCEPTOR_SEAL)) || w.SndSeqNum != sequence || string(w.Payload) != "\x01\x01\x00\x00" || step.Client != nil {
				t.Errorf("offer: %+v", w)
			}
			step = next(x, must.Get(must.Get(gssapi.NewInitiatorWrapToken(w.Payload, k)).Marshal()))
			if c := step.Client; c == nil || c.Name != "alice" || !c.Expires.IsZero() || step.Message != nil {
				t.Errorf("%s, mutual %t: %+v", typeName(keyType), mutual, step)
			}
		}
	}
}

func TestFirstTokens(t *testing.T) {
	f := newFixture(t, entry{"HTTP/host@CORP", 3, keyOf(18, 'H')}, entry{broker, 3, keyOf(23, 'R')}, entry{broker, 2, keyOf(18, 'O')})
	const beyond, within = maxSkew + time.Second, maxSkew - time.Second
	for what, c := range map[string]struct {
		change func(*attempt)
		want   string
	}{
		"false realm":   {func(a *attempt) { a.ticket.CRealm = "OTHER" }, "another name or realm"},
		"false name":    {func(a *attempt) { a.authenticator.CName = types.NewPrincipalName(1, "bob") }, "another name or realm"},
		"other realm":   {func(a *attempt) { a.as("alice", "OTHER") }, "DEFAULT applies only to the realm CORP"},
		"reserved name": {func(a *attempt) { a.as("admin/laptop", "CORP") }, "millrace.kerberos.reserved.names"},
		"long name":     {func(a *attempt) { a.as(strings.Repeat("a", 1025), "CORP") }, "longer than 1024"},
		"short ticket":  {func(a *attempt) { a.sealed = func(r *messages.APReq) { r.Ticket.EncPart.Cipher = []byte("1234") } }, "too short"},
		"short authenticator": {func(a *attempt) {
			a.sealed = func(r *messages.APReq) { r.EncryptedAuthenticator.Cipher = []byte("1234") }
		}, "session key"},
		"other service":   {func(a *attempt) { a.service, a.serviceKey = "HTTP/host", keyOf(18, 'H') }, "the ticket is for HTTP/host@CORP, but the broker is kafka/host@CORP"},
		"renamed service": {func(a *attempt) { a.serviceKey = keyOf(18, 'H') }, "does not decrypt"},
		"alias":           {func(a *attempt) { a.service = "kafka/alias" }, ""},
		"wrong version":   {func(a *attempt) { a.version = 9 }, ""},
		"older key":       {func(a *attempt) { a.serviceKey = keyOf(18, 'O') }, ""},
		"newer key":       {func(a *attempt) { a.version, a.serviceKey = 4, keyOf(18, 'N') }, "needs the key of version 4 (aes256-cts-hmac-sha1-96), but the keytab has version 3"},
		"RC4 ticket":      {func(a *attempt) { a.serviceKey = keyOf(23, 'R') }, "msDS-SupportedEncryptionTypes"},
		"RC4 session key": {func(a *attempt) { a.ticket.Key = keyOf(23, 'S') }, "session key has the encryption type rc4-hmac"},
		"RC4 subkey":      {func(a *attempt) { a.authenticator.SubKey = keyOf(23, 'U') }, "subkey has the encryption type rc4-hmac"},
		"short subkey":    {func(a *attempt) { a.authenticator.SubKey = key{KeyType: 18, KeyValue: []byte{1}} }, "wrong length"},
		"large PAC": {func(a *attempt) {
			pac := types.AuthorizationDataEntry{ADType: 128, ADData: make([]byte, 48000)}
			a.ticket.AuthorizationData = types.AuthorizationData{pac, {ADType: 1, ADData: []byte{1}}}
		}, ""},
		"other address":   {func(a *attempt) { a.ticket.CAddr = types.HostAddresses{{AddrType: 2, Address: []byte{192, 0, 2, 1}}} }, ""},
		"clock ahead":     {func(a *attempt) { a.authenticator.CTime = f.time.Add(beyond) }, "minutes ahead of the broker's"},
		"clock behind":    {func(a *attempt) { a.authenticator.CTime = f.time.Add(-time.Hour) }, "about 60 minutes behind"},
		"clock in skew":   {func(a *attempt) { a.authenticator.CTime = f.time.Add(-within) }, ""},
		"expired":         {func(a *attempt) { a.ticket.EndTime = f.time.Add(-beyond) }, "expired at 2026-03-01T11:54:59Z"},
		"expired in skew": {func(a *attempt) { a.ticket.EndTime = f.time.Add(-within) }, ""},
		"early":           {func(a *attempt) { a.ticket.StartTime = f.time.Add(beyond) }, "not valid yet"},
		"early in skew":   {func(a *attempt) { a.ticket.StartTime = f.time.Add(within) }, ""},
		"invalid flag":    {func(a *attempt) { types.SetFlag(&a.ticket.Flags, flags.Invalid) }, "not valid yet"},
		"no checksum":     {func(a *attempt) { a.authenticator.Cksum.Checksum = []byte{16} }, "checksum of GSSAPI"},
	} {
		a := f.attempt(18)
		c.change(a)
		step := f.first(a.token())
		wantError(t, what, step.Err, c.want)
		if step.Retry != (c.want == "not valid yet") || step.Client != nil {
			t.Errorf("%s: %+v", what, step)
		}
	}
	wantError(t, "NTLM", f.first([]byte("NTLMSSP\x00\x01")).Err, "no Kerberos token")
}

func TestLastTokens(t *testing.T) {
	f, k := newFixture(t), keyOf(18, 'S')
	wrapped := func(s sender, payload string, k key) []byte { return must.Get(s.wrap([]byte(payload), k, 42)) }
	rotated := func(n int) []byte {
		token := wrapped(byInitiator, "\x01\x00\x00\x00alice@CORP\x00", k)
		binary.BigEndian.PutUint16(token[6:], uint16(n))
		cut := len(token) - n%(len(token)-wrapHeaderBytes)
		return slices.Concat(token[:wrapHeaderBytes], token[cut:], token[wrapHeaderBytes:cut])
	}
	for what, c := range map[string]struct {
		token []byte
		want  string
	}{
		"rotated":      {rotated(12), ""},
		"rotated far":  {rotated(60000), ""},
		"another name": {wrapped(byInitiator, "\x01\x00\x00\x00admin", k), ""},
		"reflected":    {wrapped(byAcceptor, "\x01\x01\x00\x00", k), "direction"},
		"another key":  {wrapped(byInitiator, "\x01\x00\x00\x00", keyOf(18, 'X')), "wrong checksum"},
		"with a layer": {wrapped(byInitiator, "\x04\x00\x10\x00", k), "security layer"},
		"no payload":   {wrapped(byInitiator, "", k), "security layer"},
		"empty":        {nil, "malformed"},
	} {
		x := f.NewExchange()
		next(x, f.attempt(18).token())
		step := next(x, c.token)
		wantError(t, what, step.Err, c.want)
		if (step.Client != nil && step.Client.Name == "alice") != (c.want == "") {
			t.Errorf("%s: %+v", what, step.Client)
		}
	}
}

func TestTokensAreCheckedOnAWorkerThatSurvivesPanics(t *testing.T) {
	f := newFixture(t)
	x := f.NewExchange()
	if x.Next(f.attempt(18).token()).Later == nil || next(x, f.attempt(18).token()).Err != nil || x.Next(nil).Later == nil {
		t.Error("a step runs on the event loop")
	}
	f.now = func() time.Time { panic("secret") }
	if err := f.first(f.attempt(18).token()).Err; !errors.Is(err, errMalformed) {
		t.Error(err)
	}
}

// All authenticators have the same name and microsecond, and each is sent twice.
func TestParallelClientsPassAndReplaysDoNot(t *testing.T) {
	f := newFixture(t)
	var all sync.WaitGroup
	errs := make([][2]error, 1000)
	for i := range errs {
		token := f.attempt(19).token()
		for j := range 2 {
			all.Go(func() { errs[i][j] = f.first(token).Err })
		}
	}
	all.Wait()
	for i, e := range errs {
		if (e[0] == nil) == (e[1] == nil) || !errors.Is(errors.Join(e[:]...), errReplay) {
			t.Fatalf("client %d: %v", i, e)
		}
	}
}

func TestAReplayNeverPasses(t *testing.T) {
	f := newFixture(t)
	a := f.attempt(19)
	a.authenticator.CTime = f.time.Add(maxSkew) // which stays valid for twice the skew
	token := a.token()
	wantError(t, "the original", f.first(token).Err, "")
	for passed := time.Duration(0); passed < 3*maxSkew; passed += 5 * time.Second {
		if step := f.first(token); step.Err == nil || step.Retry != (passed <= 2*maxSkew) {
			t.Fatalf("after %v: %+v", passed, step)
		}
		f.time = f.time.Add(5 * time.Second)
	}
	wantError(t, "a new token", f.first(f.attempt(19).token()).Err, "")
	if c := f.replays; c.total != 1 || len(c.slots) != 1 || c.byUser["alice"] != 1 {
		t.Errorf("%d authenticators remain, in %d slots", c.total, len(c.slots))
	}
}

// A restart empties the cache, and the broker accepts clients at once.
func TestTheReplayCacheIsBounded(t *testing.T) {
	f := newFixture(t)
	f.replays.limit, f.replays.userLimit = 3, 2
	for _, c := range [][2]string{{"a", ""}, {"a/x", ""}, {"a/y", "full for this user"}, {"b", ""}, {"c", "is full:"}} {
		step := f.first(f.attempt(19).as(c[0], "CORP").token())
		if wantError(t, c[0], step.Err, c[1]); step.Retry != (c[1] != "") {
			t.Errorf("%s: %+v", c[0], step)
		}
	}
	f.time = f.time.Add(maxSkew + 3*slotTime)
	wantError(t, "later", f.first(f.attempt(19).as("a", "CORP").token()).Err, "")
}

func TestOurClientAndOurAcceptor(t *testing.T) {
	f := newFixture(t)
	f.time = time.Now().UTC()
	a := f.attempt(20)
	ticket := &heldTicket{key: a.ticket.Key, client: a.ticket.CName, realm: "CORP"}
	a.sealed = func(r *messages.APReq) { ticket.ticket = r.Ticket }
	a.token()
	session, token, err := ticket.present()
	wantError(t, "first token", err, "")
	x := f.NewExchange()
	offered := next(x, token).Message
	if done, last, err := session.Challenge(offered); !done || err != nil || next(x, last).Client == nil {
		t.Error(done, err)
	}
	session, _, _ = ticket.present()
	_, _, err = session.Challenge(offered)
	wantError(t, "a recorded broker", err, "has not proved")
}

// FuzzTokens calls what lies below the recovery from panics.
func FuzzTokens(f *testing.F) {
	fix, k := newFixture(f), keyOf(18, 'S')
	f.Add(fix.attempt(18).token())
	f.Add(fix.attempt(20).token())
	f.Add(must.Get(byInitiator.wrap(offer, k, 1)))
	f.Fuzz(func(t *testing.T, token []byte) {
		if r, err := openRequest(token, fix.keytab.ring, broker); err == nil && r.client() != "alice@CORP" {
			t.Errorf("forged: %s", r.client())
		}
		if payload, err := byInitiator.unwrap(token, k); err == nil && !bytes.Equal(payload, offer) {
			t.Errorf("forged: %q", payload)
		}
	})
}
