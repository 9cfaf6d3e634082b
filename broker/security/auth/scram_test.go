package auth

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"hash"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// credentials are those of a password, one for each mechanism.
func credentials(t testing.TB, password string) (all []Credential) {
	t.Helper()
	for _, m := range Scrams {
		s, err := Salt(m, password, rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, s.Credential())
	}
	return all
}

// users are accounts with one password each.
func users(t testing.TB, passwords map[string]string) Accounts {
	t.Helper()
	known := map[string][]Credential{}
	for name, password := range passwords {
		known[name] = credentials(t, password)
	}
	return Accounts{Secret: []byte("cluster secret"), Find: func(name string, m Scram) (Credential, uint64, bool) {
		for _, c := range known[name] {
			if c.Mechanism == m {
				return c, 7, true
			}
		}
		return Credential{}, 0, false
	}}
}

// converse lets a client log in and returns the last step of the server.
func converse(t testing.TB, m sasl.Mechanism, x Exchange) Step {
	t.Helper()
	session, message, err := m.Authenticate(context.Background(), "host")
	if err != nil {
		t.Fatal(err)
	}
	for {
		step := x.Next(message)
		if step.Later != nil {
			step = step.Later(context.Background())
		}
		if step.Err != nil {
			return step
		}
		done, next, err := session.Challenge(step.Message)
		if err != nil {
			t.Fatalf("the client refuses %q: %v", step.Message, err)
		}
		if done != (step.Client != nil) {
			t.Fatalf("client is done: %t; server has %+v", done, step)
		}
		if done {
			return step
		}
		message = next
	}
}

func TestClientsLogInWithTheRightPasswordOnly(t *testing.T) {
	accounts := users(t, map[string]string{"alice": "secret", "a=b,c=2C": "p,=", "jürgen": "pässword"})
	for _, m := range Scrams {
		client := func(a scram.Auth) sasl.Mechanism {
			if m == SHA256 {
				return a.AsSha256Mechanism()
			}
			return a.AsSha512Mechanism()
		}
		for _, c := range []struct {
			auth scram.Auth
			want error
		}{
			{scram.Auth{User: "alice", Pass: "secret"}, nil},
			{scram.Auth{User: "alice", Pass: "secret", Zid: "alice"}, nil},
			{scram.Auth{User: "a=b,c=2C", Pass: "p,="}, nil},
			{scram.Auth{User: "jürgen", Pass: "pässword"}, nil},
			{scram.Auth{User: "alice", Pass: "Secret"}, errWrongPassword},
			{scram.Auth{User: "bob", Pass: "secret"}, errUnknownUser},
			{scram.Auth{User: "alice", Pass: "secret", Zid: "root"}, errOtherName},
		} {
			step := converse(t, client(c.auth), NewScram(m, accounts, rand.Reader))
			if !errors.Is(step.Err, c.want) {
				t.Errorf("%v, %+v: %v, want %v", m, c.auth, step.Err, c.want)
			}
			if c.want == nil && (step.Client.Name != c.auth.User || step.Client.Session != 7) {
				t.Errorf("%v, %+v: logged in as %+v", m, c.auth, step.Client)
			}
		}
	}
}

func TestPlainChecksTheUsersOfScram(t *testing.T) {
	accounts := users(t, map[string]string{"alice": "secret", "both": "metadata"})
	only512 := Accounts{Secret: accounts.Secret, Find: func(name string, m Scram) (Credential, uint64, bool) {
		if m == SHA256 {
			return Credential{}, 0, false
		}
		return accounts.Find(name, m)
	}}
	listed := credentials(t, "file")
	file := map[string]Credential{"listed": listed[0], "both": listed[1]}
	for _, c := range []struct {
		accounts Accounts
		auth     plain.Auth
		want     error
	}{
		{accounts, plain.Auth{User: "alice", Pass: "secret"}, nil},
		{accounts, plain.Auth{User: "alice", Pass: "secret", Zid: "alice"}, nil},
		{only512, plain.Auth{User: "alice", Pass: "secret"}, nil},
		{accounts, plain.Auth{User: "listed", Pass: "file"}, nil},
		{accounts, plain.Auth{User: "both", Pass: "file"}, nil},
		{accounts, plain.Auth{User: "both", Pass: "metadata"}, errWrongPassword},
		{accounts, plain.Auth{User: "alice", Pass: "secre"}, errWrongPassword},
		{accounts, plain.Auth{User: "bob", Pass: "secret"}, errUnknownUser},
		{accounts, plain.Auth{User: "alice", Pass: "secret", Zid: "root"}, errOtherName},
	} {
		step := converse(t, c.auth.AsMechanism(), NewPlain(c.accounts, file))
		if !errors.Is(step.Err, c.want) || c.want == nil && step.Client.Name != c.auth.User {
			t.Errorf("%+v: %+v, want %v", c.auth, step, c.want)
		}
	}
}

// The example of RFC 7677, section 3.
func TestScramComputesWhatTheStandardSays(t *testing.T) {
	const nonce = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	salt, _ := base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	key, err := derive(SHA256, "pencil", salt, 4096)
	if err != nil {
		t.Fatal(err)
	}
	final := func(nonce string) Step {
		x := &scramExchange{
			mechanism: SHA256, name: "user", nonce: "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0",
			exchanged: "n=user,r=rOprNGfwEbeRWgbNEkqO,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
			account:   account{Credential: Salted{SHA256, 4096, salt, key}.Credential(), exists: true},
		}
		return x.Next([]byte("c=biws,r=" + nonce + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="))
	}
	if step := final(nonce); step.Err != nil || string(step.Message) != "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=" {
		t.Errorf("%+v", step)
	}
	// CVE-2024-56128: the end alone is the server's part.
	for _, n := range []string{"%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0", "x" + nonce, nonce + "x", nonce[:len(nonce)-1]} {
		if step := final(n); step.Err == nil || !strings.Contains(step.Err.Error(), "nonce") {
			t.Errorf("nonce %s: %+v", n, step)
		}
	}
}

// librdkafka before 2.6.1 repeats its own nonce in front of the whole one. No other prefix is accepted.
func TestScramAcceptsTheRepeatedNonceOfOldLibrdkafka(t *testing.T) {
	accounts := users(t, map[string]string{"alice": "secret"})
	c, _, _ := accounts.Find("alice", SHA256)
	salted, err := derive(SHA256, "secret", c.Salt, c.Iterations)
	if err != nil {
		t.Fatal(err)
	}
	for prefix, want := range map[string]bool{"": true, "abc": true, "abcabc": false, "bc": false, "xyz": false} {
		x := NewScram(SHA256, accounts, rand.Reader)
		first := string(x.Next([]byte("n,,n=alice,r=abc")).Message)
		nonce, _, _ := strings.Cut(strings.TrimPrefix(first, "r="), ",")
		final := "c=biws,r=" + prefix + nonce
		proof := SHA256.hmac(c.StoredKey, "n=alice,r=abc,"+first+","+final)
		subtle.XORBytes(proof, proof, SHA256.hmac(salted, "Client Key"))
		if step := x.Next([]byte(final + ",p=" + base64.StdEncoding.EncodeToString(proof))); (step.Client != nil) != want {
			t.Errorf("prefix %q: %+v", prefix, step)
		}
	}
}

// counted counts the blocks that a hash function is asked to finish.
type counted struct {
	hash.Hash
	sums *int
}

func (c counted) Sum(b []byte) []byte { *c.sums++; return c.Hash.Sum(b) }

// A login tells nothing of which users exist before its last step, and that one takes as long.
func TestUnknownUsersTakeTheSameWay(t *testing.T) {
	accounts := users(t, map[string]string{"alice": "secret"})
	sums := 0
	for _, m := range Scrams {
		old := hashes[m]
		hashes[m] = func() hash.Hash { return counted{old(), &sums} }
		t.Cleanup(func() { hashes[m] = old })
	}
	type trace struct {
		sums, messages int
		iterations     string
	}
	login := func(x Exchange, name string, first string) (tr trace, salt string) {
		before := sums
		step := x.Next([]byte(first))
		for tr.messages = 1; step.Err == nil; tr.messages++ {
			if step.Later != nil {
				step = step.Later(context.Background())
				continue
			}
			parts := strings.Split(string(step.Message), ",")
			salt, tr.iterations = parts[1], parts[2]
			step = x.Next([]byte("c=biws," + parts[0] + ",p=" + base64.StdEncoding.EncodeToString(make([]byte, 32))))
		}
		if _, ok := errors.AsType[*LoginError](step.Err); !ok {
			t.Fatalf("%s: %v", name, step.Err)
		}
		tr.sums = sums - before
		return tr, salt
	}
	for _, m := range Scrams {
		known, _ := login(NewScram(m, accounts, rand.Reader), "alice", "n,,n=alice,r=abc")
		unknown, salt := login(NewScram(m, accounts, rand.Reader), "bobby", "n,,n=bobby,r=abc")
		if known != unknown || known.sums == 0 {
			t.Errorf("%v: %+v for a user, %+v for another name", m, known, unknown)
		}
		if _, again := login(NewScram(m, accounts, rand.Reader), "bobby", "n,,n=bobby,r=abc"); again != salt {
			t.Errorf("%v: a name that does not exist has the salts %s and %s", m, salt, again)
		}
		if _, other := login(NewScram(m, accounts, rand.Reader), "carol", "n,,n=carol,r=abc"); other == salt {
			t.Errorf("%v: two names have the same salt", m)
		}
	}
	known, _ := login(NewPlain(accounts, nil), "alice", "\x00alice\x00guess")
	unknown, _ := login(NewPlain(accounts, nil), "bobby", "\x00bobby\x00guess")
	if known != unknown || known.sums < MinIterations {
		t.Errorf("PLAIN: %+v for a user, %+v for another name", known, unknown)
	}
}

func TestPasswordsThatAreMadeDiffer(t *testing.T) {
	a, err := NewPassword(rand.Reader)
	b, err2 := NewPassword(rand.Reader)
	if err != nil || err2 != nil || a == b || len(a) < 22 {
		t.Errorf("%q, %q, %v, %v", a, b, err, err2)
	}
	if _, err := Salt(SHA256, "", rand.Reader); err == nil {
		t.Error("an empty password was taken")
	}
}

func FuzzMessagesOfClients(f *testing.F) {
	for _, s := range []string{
		"n,,n=alice,r=abc", "y,a=x,n=x=2C,r=abc,tokenauth=true", "c=biws,r=abc,p=AAAA", "\x00alice\x00secret",
		"n,a=x,\x01auth=Bearer a.b.c\x01k=v\x01\x01", "n,,n==,r=", "n,,,", ",p=", "\x01\x01",
	} {
		f.Add([]byte(s))
	}
	accounts := Accounts{Find: func(string, Scram) (Credential, uint64, bool) { return Credential{}, 0, false }}
	f.Fuzz(func(t *testing.T, message []byte) {
		if c, err := parseClientFirst(string(message)); err == nil && (c.name == "" || c.nonce == "" || !strings.HasSuffix(string(message), c.bare)) {
			t.Errorf("%q: %+v", message, c)
		}
		if c, err := parseClientFinal(string(message)); err == nil && !strings.HasPrefix(string(message), c.unproven+",p=") {
			t.Errorf("%q: %+v", message, c)
		}
		if _, token, err := parseBearer(string(message)); err == nil && token == "" {
			t.Errorf("%q: no token", message)
		}
		x := NewScram(SHA256, accounts, rand.Reader)
		for range 3 {
			if step := x.Next(message); step.Client != nil {
				t.Fatalf("%q logs in", message)
			}
		}
	})
}

// What a login costs the event loop: both messages of the client.
func BenchmarkScram(b *testing.B) {
	accounts := users(b, map[string]string{"alice": "secret"})
	key, err := derive(SHA256, "secret", find(accounts, "alice").Salt, MinIterations)
	if err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		x := NewScram(SHA256, accounts, rand.Reader)
		first := x.Next([]byte("n,,n=alice,r=abcdefghijklmnop"))
		b.StopTimer()
		nonce, _, _ := strings.Cut(string(first.Message), ",")
		final := "c=biws," + nonce
		proof := SHA256.hmac(SHA256.hash(SHA256.hmac(key, "Client Key")), "n=alice,r=abcdefghijklmnop,"+string(first.Message)+","+final)
		for i, c := range SHA256.hmac(key, "Client Key") {
			proof[i] ^= c
		}
		message := []byte(final + ",p=" + base64.StdEncoding.EncodeToString(proof))
		b.StartTimer()
		if step := x.Next(message); step.Client == nil {
			b.Fatal(step.Err)
		}
	}
}

func find(a Accounts, name string) Credential { c, _, _ := a.Find(name, SHA256); return c }
