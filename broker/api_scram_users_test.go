package broker

import (
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/json"
	"hash"
	"strings"
	"testing"

	"millrace/broker/errcode"
	"millrace/broker/request"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func TestSessionsEndWithTheirUser(t *testing.T) {
	b := startLogins(t, "PLAIN", nil)
	setPassword(t, b, "bob", "secret")
	versions := versionsRequest(3, "ab")
	c, other := dialRaw(t, b), dialRaw(t, b)
	c.logIn("alice", "secret")
	other.logIn("bob", "secret")
	setPassword(t, b, "alice", "new") // clients with the old one stay
	c.mustSend(versions)
	alterUser(t, b, raft.UserChange{Name: "alice", Disconnect: true})
	c.wantClosed()
	c = dialRaw(t, b)
	c.logIn("alice", "new")
	alterUser(t, b, raft.UserChange{Name: "alice", Delete: []raft.Mechanism{raft.ScramSHA256, raft.ScramSHA512}})
	c.wantClosed()
	if r := dialRaw(t, b).logIn("alice", "new"); r.ErrorCode != errcode.SASLAuthenticationFailed {
		t.Errorf("a deleted user logs in: %+v", r)
	}
	other.mustSend(versions)
	if n := b.logins.disconnected.Load(); n != 2 {
		t.Errorf("%d connections were closed", n)
	}
	_ = other.Close()
	eventually(t, "the connections of users to be forgotten", func() bool {
		b.logins.mu.Lock()
		defer b.logins.mu.Unlock()
		return len(b.logins.users) == 0
	})
}

func TestCredentialsOverTheProtocol(t *testing.T) {
	b := startLogins(t, "SCRAM-SHA-256,SCRAM-SHA-512", nil)
	c := client(t, b, kgo.SASL(scram.Auth{User: "alice", Pass: "secret"}.AsSha256Mechanism()))
	upsert := func(name string, mechanism int8, iterations int32) kmsg.AlterUserSCRAMCredentialsRequestUpsertion {
		u := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
		u.Name, u.Mechanism, u.Iterations, u.Salt = name, mechanism, iterations, []byte("salt")
		u.SaltedPassword = saltedPassword(t, mechanism, "pw-"+name, u.Salt, iterations)
		return u
	}
	deletion := func(name string, mechanism int8) kmsg.AlterUserSCRAMCredentialsRequestDeletion {
		d := kmsg.NewAlterUserSCRAMCredentialsRequestDeletion()
		d.Name, d.Mechanism = name, mechanism
		return d
	}
	alter := func(deletions []kmsg.AlterUserSCRAMCredentialsRequestDeletion, upsertions ...kmsg.AlterUserSCRAMCredentialsRequestUpsertion) map[string]int16 {
		t.Helper()
		req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		req.Deletions, req.Upsertions = deletions, upsertions
		codes := map[string]int16{}
		for _, r := range ask(t, c, req).Results {
			codes[r.User] = r.ErrorCode
		}
		return codes
	}
	type deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion
	codes := alter(deletions{deletion("nobody", 1), deletion("alice", 7), deletion("twice", 1)},
		upsert("bob", 1, 4096), upsert("bob", 2, 16384), upsert("few", 1, 4095), upsert("many", 1, 16385), upsert("", 1, 4096), upsert("odd", 1, 4096), upsert("odd", 1, 4096), upsert("twice", 1, 4096))
	for name, want := range map[string]int16{
		"nobody": errcode.ResourceNotFound, "alice": errcode.UnsupportedSASLMechanism, "bob": 0, "few": errcode.UnacceptableCredential, "many": errcode.UnacceptableCredential,
		"": errcode.UnacceptableCredential, "odd": errcode.DuplicateResource, "twice": errcode.DuplicateResource,
	} {
		if got, ok := codes[name]; !ok || got != want {
			t.Errorf("%q: %d, want %d", name, got, want)
		}
	}
	for _, m := range []sasl.Mechanism{scram.Auth{User: "bob", Pass: "pw-bob"}.AsSha256Mechanism(), scram.Auth{User: "bob", Pass: "pw-bob"}.AsSha512Mechanism()} {
		if err := client(t, b, kgo.SASL(m)).Ping(testContext(t)); err != nil {
			t.Errorf("%s: %v", m.Name(), err)
		}
	}
	describe := func(names ...string) (out []string) {
		req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
		for _, n := range names {
			u := kmsg.NewDescribeUserSCRAMCredentialsRequestUser()
			u.Name = n
			req.Users = append(req.Users, u)
		}
		for _, r := range ask(t, c, req).Results {
			text, _ := json.Marshal([]any{r.User, r.ErrorCode, r.CredentialInfos})
			out = append(out, strings.NewReplacer(`"Mechanism":`, "", `"Iterations":`, "", `,"UnknownTags":{}`, "").Replace(string(text)))
		}
		return out
	}
	if got := strings.Join(describe(), " "); got != `["alice",0,[{1,4096},{2,4096}]] ["bob",0,[{1,4096},{2,16384}]]` {
		t.Errorf("all users: %s", got)
	}
	if got := strings.Join(describe("bob", "nobody", "alice", "alice"), " "); got != `["bob",0,[{1,4096},{2,16384}]] ["nobody",91,null] ["alice",92,null]` {
		t.Errorf("some users: %s", got)
	}
	if codes := alter(deletions{deletion("bob", 1)}); codes["bob"] != 0 || len(describe("bob")) != 1 {
		t.Errorf("%v", codes)
	}
	if codes := alter(deletions{deletion("bob", 2)}); codes["bob"] != 0 || describe("bob")[0] != `["bob",91,null]` {
		t.Errorf("%v", codes)
	}
}

// Credentials that others on the network could read are refused.
func TestCredentialsNeedAPrivateConnection(t *testing.T) {
	b := startLogins(t, "PLAIN", nil)
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	d := kmsg.NewAlterUserSCRAMCredentialsRequestDeletion()
	d.Name, d.Mechanism = "alice", 1
	req.Deletions = append(req.Deletions, d)
	for _, c := range []struct {
		rc   request.Context
		want int16
	}{{request.Context{}, errcode.PolicyViolation}, {request.Context{Private: true}, 0}, {request.Context{Root: true}, errcode.ResourceNotFound}} {
		if r := b.admin.AlterUserScramCredentials(context.Background(), &c.rc, req).Results[0]; r.ErrorCode != c.want {
			t.Errorf("%+v: %d, want %d", c.rc, r.ErrorCode, c.want)
		}
	}
}

// saltedPassword is what Kafka's tools send for a password.
func saltedPassword(t testing.TB, mechanism int8, password string, salt []byte, iterations int32) []byte {
	t.Helper()
	var newHash func() hash.Hash = sha256.New
	if mechanism == 2 {
		newHash = sha512.New
	}
	key, err := pbkdf2.Key(newHash, password, salt, int(iterations), newHash().Size())
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func TestUsersBelongToTheCluster(t *testing.T) {
	f := newFleet(t, 1, 2)
	f.start(func(o *Options) {
		o.Listeners = loginListener
		o.Config = fleetConfig(t, "sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256", "connection.failed.authentication.delay.ms", "1")
		bootstrap(o)
	}, 1, 2)
	one, two := f.nodes[1].b, f.nodes[2].b
	setPassword(t, one, "alice", "secret")
	eventually(t, "the other node has the user", func() bool { return two.meta.Image().User("alice") != nil })
	c := dialRaw(t, two)
	if r := c.logIn("alice", "secret"); r.ErrorCode != 0 {
		t.Fatalf("%+v", r)
	}
	salt := func(b *Broker) string {
		c := dialRaw(t, b)
		c.handshake("SCRAM-SHA-256", 1)
		_, rest, _ := strings.Cut(string(c.authenticate([]byte("n,,n=nobody,r=abc")).SASLAuthBytes), ",s=")
		return rest
	}
	if a, b := salt(one), salt(two); a != b || a == "" {
		t.Errorf("nodes tell different salts of an unknown user: %s and %s", a, b)
	}
	alterUser(t, one, raft.UserChange{Name: "alice", Delete: []raft.Mechanism{raft.ScramSHA256, raft.ScramSHA512}})
	c.wantClosed()
}
