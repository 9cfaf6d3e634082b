package kerberos

import (
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testnames"
)

// startKDC serves one message on each connection, and returns the address. A nil reply is never sent.
func startKDC(t *testing.T, answer func(request []byte) []byte) string {
	l := must.Get(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = l.Close() })
	serve := func(conn net.Conn) {
		defer func() { _ = conn.Close() }()
		var size uint32
		_ = binary.Read(conn, binary.BigEndian, &size)
		request, _ := io.ReadAll(io.LimitReader(conn, int64(size)))
		if reply := answer(request); reply != nil {
			_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(reply))), reply...))
		}
		_, _ = io.Copy(io.Discard, conn)
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go serve(conn)
		}
	}()
	return l.Addr().String()
}

func kdcsAt(t *testing.T, addresses ...string) *kdcs {
	text := "[libdefaults]\ndns_lookup_kdc = false\n[realms]\nCORP = {\n"
	for _, address := range addresses {
		text += "kdc = " + address + "\n"
	}
	return &kdcs{config: (&ticketSource{conf: profileOf(t, text)}).config(), timeout: time.Minute, answered: map[string]route{}}
}

// Active Directory names the version of the client's key in its reply, and MIT's KDC does not.
func TestLoginDoesNotRelyOnTheVersionsInTheKeytab(t *testing.T) {
	k := kdcsAt(t, startKDC(t, func(b []byte) []byte {
		var request messages.ASReq
		wantError(t, "request", request.Unmarshal(b), "")
		q, now := request.ReqBody, time.Now().UTC()
		part := messages.EncKDCRepPart{Key: keyOf(18, 'S'), Nonce: q.Nonce, Flags: types.NewKrbFlags(), AuthTime: now, EndTime: now.Add(time.Hour), SRealm: q.Realm, SName: q.SName}
		sealed := must.Get(crypto.GetEncryptedData(asn1tools.AddASNAppTag(must.Get(asn1.Marshal(part)), asnAppTag.EncASRepPart), keyOf(18, 'K'), keyusage.AS_REP_ENCPART, 300))
		reply := messages.ASRep{KDCRepFields: messages.KDCRepFields{
			PVNO: 5, MsgType: msgtype.KRB_AS_REP, CRealm: q.Realm, CName: q.CName, EncPart: sealed, Ticket: messages.Ticket{TktVNO: 5, Realm: q.Realm, SName: q.SName, EncPart: sealed},
		}}
		return must.Get(reply.Marshal())
	}))
	login := func(entries ...entry) (*heldTicket, error) {
		return k.login("alice@CORP", must.Get(parseKeyring(keytabOf(entries...), "alice@CORP")))
	}
	for _, version := range []uint32{0, 1, 300, 301} {
		if got, err := login(entry{"Alice@CORP", version, keyOf(18, 'K')}, entry{"Alice@CORP", 2, keyOf(18, 'O')}); err != nil || got.grants() != "CORP" || got.key.KeyValue[0] != 'S' {
			t.Errorf("version %d: %+v, %v", version, got, err)
		}
	}
	_, err := login(entry{"alice@CORP", 300, keyOf(18, 'O')})
	wantError(t, "another key", err, "write it again")
}

func TestAKDCThatFailsIsPassedOver(t *testing.T) {
	silent := route{"tcp", startKDC(t, func([]byte) []byte { return nil })}
	_, err := silent.exchange([]byte("request"), 50*time.Millisecond)
	wantError(t, "a silent KDC", err, "timeout")

	wrong, good := startKDC(t, func([]byte) []byte { return []byte{} }), startKDC(t, func([]byte) []byte { return []byte("reply") })
	k := kdcsAt(t, wrong, good)
	k.answered["CORP"] = route{"tcp", wrong}
	if reply, err := k.ask("CORP", []byte("request")); err != nil || string(reply) != "reply" || k.answered["CORP"].address != good {
		t.Errorf("%q, %v from %v", reply, err, k.answered)
	}
	_, err = k.ask("OTHER", nil)
	wantError(t, "an unknown realm", err, "add a kdc line")
}

func TestKDCIsReachedWithoutANameServer(t *testing.T) {
	k := kdcsAt(t, testnames.OfLocalhost(startKDC(t, func(request []byte) []byte { return request })))
	testnames.SurvivesSilence(t, func() error {
		_, err := k.ask("CORP", []byte("request"))
		return err
	})
}
