package compat

import (
	"cmp"
	"context"
	encoding "encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/IBM/sarama"
	krbclient "github.com/jcmturner/gokrb5/v8/client"
	krbconfig "github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"

	"millrace/internal/testkit/eventually"
)

const invalidCredentials = "due to invalid credentials with SASL mechanism GSSAPI"

// franzGo returns the mechanism of franz-go for alice, with a new ticket.
func (k *kdc) franzGo() sasl.Mechanism {
	k.t.Helper()
	table, err := keytab.Load(k.path("alice"))
	conf, err2 := krbconfig.Load(k.conf)
	if err = errors.Join(err, err2); err != nil {
		k.t.Fatal(err)
	}
	c := krbclient.NewWithKeytab("alice", homeRealm, table, conf, krbclient.DisablePAFXFAST(true))
	k.t.Cleanup(c.Destroy)
	return kerberos.Auth{Client: c, Service: "kafka", PersistAfterAuth: true}.AsMechanism()
}

// ping opens a connection, authenticates and sends a request.
func ping(ctx context.Context, s *server, m sasl.Mechanism) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(s.addr), kgo.SASL(m), kgo.RequestRetries(0), kgo.DisableClientMetrics())
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Ping(ctx)
}

func (k *kdc) sarama(s *server, handshake int16) error {
	c := sarama.NewConfig()
	c.ApiVersionsRequest, c.Metadata.Retry.Max = handshake > 0, 0
	c.Net.SASL.Enable, c.Net.SASL.Mechanism, c.Net.SASL.Version = true, sarama.SASLTypeGSSAPI, handshake
	c.Net.SASL.GSSAPI = sarama.GSSAPIConfig{
		AuthType: sarama.KRB5_KEYTAB_AUTH, KeyTabPath: k.path("alice"), KerberosConfigPath: k.conf, ServiceName: "kafka", Username: "alice", Realm: homeRealm, DisablePAFXFAST: true,
	}
	client, err := sarama.NewClient([]string{s.addr}, c) // it reads the metadata
	if err != nil {
		return err
	}
	return client.Close()
}

// kcat lists the brokers with the tickets in the cache. Cyrus SASL asks for mutual authentication.
func (k *kdc) kcat(s *server, settings ...string) (string, error) {
	args := []string{"-L", "-m", "3", "-b", s.addr}
	for _, setting := range append(settings, "security.protocol=SASL_PLAINTEXT", "sasl.kerberos.min.time.before.relogin=0") {
		args = append(args, "-X", setting)
	}
	return Try(k.t.Context(), shortRun, nil, "", "kcat", args...)
}

func needKcatWithGSSAPI(t *testing.T) {
	need(t, "kcat")
	if found, _ := filepath.Glob("/usr/lib*/*/sasl2/libgssapiv2.so*"); len(found) == 0 {
		t.Skip("SKIPPED: libsasl2-modules-gssapi-mit is not installed")
	}
}

func (k *kdc) kinit(user, realm string) { k.run("kinit", "-k", "-t", k.path(user), user+"@"+realm) }

// Each type comes with a key change while the broker runs.
func TestKerberosClientsWithEachKeyType(t *testing.T) {
	k := newKDC(t)
	s := k.broker()
	early := k.franzGo()
	for _, keyType := range aesTypes {
		if err := ping(t.Context(), s, early); err != nil {
			t.Errorf("a ticket from before the key change: %v", err)
		}
		k.rekey("broker", keyType)
		k.kinit("alice", homeRealm)
		for client, err := range map[string]error{"franz-go": ping(t.Context(), s, k.franzGo()), "sarama": k.sarama(s, sarama.SASLHandshakeV1)} {
			if err != nil {
				t.Errorf("%s, %s: %v", keyType, client, err)
			}
		}
		millrace(t, "topic", "list", "--command-config", k.clientFile(s, ""))
		millrace(t, "topic", "list", "--command-config", k.clientFile(s, "com.sun.security.auth.module.Krb5LoginModule required useTicketCache=true;"))
		t.Run("kcat "+keyType, func(t *testing.T) {
			needKcatWithGSSAPI(t)
			// Without ApiVersions, librdkafka uses version 0 of the handshake.
			for _, settings := range [][]string{nil, {"api.version.request=false", "broker.version.fallback=0.10.2"}} {
				if out, err := k.kcat(s, settings...); err != nil {
					t.Errorf("%v: %v\n%s", settings, err, out)
				}
			}
		})
	}
	if failed := s.number("millrace_logins_failed_total"); failed != 0 || s.number("millrace_logins_total") < 24 {
		t.Errorf("%v failed and %v successful logins", failed, s.number("millrace_logins_total"))
	}
	out, _ := tryMillrace(t, "doctor", "--measure", "0", "--config", k.path("server.properties"), "--data-dir", t.TempDir(), "--admin-addr", "off") // its port is in use
	if want := "is kafka/localhost@HOME.TEST, with version 6 (aes128-cts-hmac-sha256-128), version 5"; !strings.Contains(out, want) {
		t.Errorf("doctor does not say %q:\n%s", want, out)
	}
}

func TestKerberosUsersOfASecondRealmGetTheirACLs(t *testing.T) {
	k := newKDC(t)
	s := k.broker("sasl.kerberos.principal.to.local.rules=RULE:[1:$1@$0](.*@PARTNER.TEST)s/@.*/-partner/,DEFAULT",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:bob-partner")
	millrace(t, "topic", "create", "bobs", "--command-config", k.clientFile(s, k.module("bob", "bob@"+partnerRealm)))
	if _, err := tryMillrace(t, "topic", "create", "alices", "--command-config", k.clientFile(s, "")); err == nil {
		t.Error("alice is a super user")
	}
	k.wantLogged(s, "User:alice")
	needKcatWithGSSAPI(t)
	k.kinit("bob", partnerRealm)
	if out, err := k.kcat(s); err != nil || !strings.Contains(out, "bobs") {
		t.Errorf("%v\n%s", err, out)
	}
}

// wantLogged checks that one line of the broker's log has a text.
func (k *kdc) wantLogged(s *server, text string) {
	k.t.Helper()
	var n int
	eventually.True(k.t, text, func() bool {
		log, _ := os.ReadFile(s.process.LogFile) // an unreadable log lacks the text
		n = strings.Count(string(log), text)
		return n > 0
	})
	if n != 1 {
		k.t.Errorf("%q is logged %d times", text, n)
	}
}

func TestKerberosRefusalsNameTheirCause(t *testing.T) {
	needKcatWithGSSAPI(t)
	k := newKDC(t)
	s := k.broker()
	refused := func(cause string) {
		t.Helper()
		if out, err := k.kcat(s); err == nil || !strings.Contains(out, invalidCredentials) {
			t.Errorf("%s: %v\n%s", cause, err, out)
		}
		k.wantLogged(s, cause)
	}
	if k.sarama(s, sarama.SASLHandshakeV0) == nil { // with which it sends no SaslHandshake for GSSAPI
		t.Error("a client that skips SaslHandshake is accepted, unlike in Kafka 4")
	}
	k.wantLogged(s, "without SaslHandshake")

	k.kinit("bob", partnerRealm)
	refused("DEFAULT applies only to the realm HOME.TEST")

	// Bytes 8 to 11 of a ticket cache are the seconds that MIT's library adds to the machine's clock.
	k.kinit("alice", homeRealm)
	k.run("kvno", "kafka/localhost")
	cache, err := os.ReadFile(k.path("cache"))
	if err != nil {
		t.Fatal(err)
	}
	k.write("cache", string(cache[:8])+"\x00\x00\x04\xb0"+string(cache[12:]))
	refused("the client's clock is about 20 minutes ahead of the broker's")

	k.rekey("elsewhere", aesTypes[0])
	k.kinit("alice", homeRealm)
	if err := ping(t.Context(), s, k.franzGo()); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("franz-go with a stale keytab at the broker: %v", err)
	}
	refused("the ticket needs the key of version 3 (aes256-cts-hmac-sha1-96), but the keytab has version 2")

	k.rekey("broker", "camellia128-cts-cmac")
	k.kinit("alice", homeRealm)
	refused("encryption type camellia128-cts-cmac, and only AES is accepted")
}

// preparedLogin is a client whose first token has been made beforehand, so that many can connect at the same time.
type preparedLogin struct {
	session sasl.Session
	token   []byte
}

// run authenticates on a new connection and sends a request. After version 0 of the handshake the tokens have no headers,
// and the last one has no response.
func (l preparedLogin) run(address string, handshake int16) error {
	c, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // the result is known by then
	_ = c.SetDeadline(time.Now().Add(shortRun))
	send := func(frame []byte) { _, _ = c.Write(frame) } // receive reports a closed connection
	receive := func() (frame []byte, err error) {
		var size uint32
		if err := encoding.Read(c, encoding.BigEndian, &size); err != nil {
			return nil, err
		}
		frame = make([]byte, size)
		_, err = io.ReadFull(c, frame)
		return frame, err
	}
	ask := func(request kmsg.Request, response kmsg.Response) error {
		send(new(kmsg.RequestFormatter).AppendRequest(nil, request, 1))
		frame, err := receive()
		if err != nil || len(frame) < 4 {
			return fmt.Errorf("%s: %d bytes: %w", kmsg.NameForKey(request.Key()), len(frame), cmp.Or(err, io.ErrShortBuffer))
		}
		return response.ReadFrom(frame[4:])
	}
	exchange := func(token []byte, last bool) ([]byte, error) {
		if handshake > 0 {
			var r kmsg.SASLAuthenticateResponse
			err := ask(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: token}, &r)
			return r.SASLAuthBytes, cmp.Or(err, kerr.ErrorForCode(r.ErrorCode))
		}
		if send(append(encoding.BigEndian.AppendUint32(nil, uint32(len(token))), token...)); last {
			return nil, nil
		}
		return receive()
	}
	if err := ask(&kmsg.SASLHandshakeRequest{Version: handshake, Mechanism: "GSSAPI"}, new(kmsg.SASLHandshakeResponse)); err != nil {
		return err
	}
	token, err := exchange(l.token, false)
	if err == nil {
		_, token, err = l.session.Challenge(token)
	}
	if err == nil {
		_, err = exchange(token, true)
	}
	if err != nil {
		return err
	}
	return ask(new(kmsg.MetadataRequest), new(kmsg.MetadataResponse))
}

func TestKerberosServesAThousandClientsAtOnceButNoReplay(t *testing.T) {
	k := newKDC(t)
	s, m := k.broker(), k.franzGo()
	logins, errs := make([]preparedLogin, 1000), make([]error, 1000)
	for i := range logins {
		l := &logins[i]
		if l.session, l.token, errs[i] = m.Authenticate(t.Context(), s.addr); errs[i] != nil {
			t.Fatal(errs[i])
		}
	}
	address := strings.Replace(s.addr, "localhost", "127.0.0.1", 1)
	before, began := s.number("process_cpu_seconds_total"), time.Now()
	var all sync.WaitGroup
	for i, l := range logins {
		all.Go(func() { errs[i] = l.run(address, int16(i%2)) })
	}
	all.Wait()
	t.Logf("%v, and %.2f s of the broker's CPU time", time.Since(began), s.number("process_cpu_seconds_total")-before)
	if err := errors.Join(errs...); err != nil || s.number("millrace_logins_total") != 1000 {
		t.Fatalf("%.500v", err)
	}
	if err := logins[0].run(address, 1); !errors.Is(err, io.EOF) || s.number("millrace_logins_failed_total") != 1 {
		t.Errorf("a replay must be closed without an error code: %v", err)
	}
	k.wantLogged(s, "this is a replay")
}

// number returns the value of a metric without labels.
func (s *server) number(metric string) float64 {
	s.t.Helper()
	value, err := strconv.ParseFloat(s.metric(metric), 64)
	if err != nil {
		s.t.Fatalf("%s: %v", metric, err)
	}
	return value
}
