package auth

import (
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// scramExchange is the server's side of SCRAM: client-first, server-first, client-final, server-final (RFC 5802, section 5).
type scramExchange struct {
	mechanism Scram
	accounts  Accounts
	random    io.Reader

	account   account // set by the first message
	name      string
	nonce     string // the client's nonce followed by the server's
	repeated  string // the client's nonce followed by nonce, which librdkafka before 2.6.1 sends back instead
	exchanged string // the messages so far, in the form that the proof covers
}

// NewScram returns the exchange of a SCRAM mechanism. random is the source of the nonce.
func NewScram(m Scram, a Accounts, random io.Reader) Exchange {
	return &scramExchange{mechanism: m, accounts: a, random: random}
}

func (x *scramExchange) Next(message []byte) Step {
	if x.nonce == "" {
		return x.begin(string(message))
	}
	return x.finish(string(message))
}

func (x *scramExchange) begin(message string) Step {
	first, err := parseClientFirst(message)
	if err != nil {
		return failed(err)
	}
	if first.authorize != "" && first.authorize != first.name {
		return failed(&LoginError{first.name, errOtherName})
	}
	switch {
	case !first.token:
		return x.challenge(first, x.accounts.lookup(first.name, x.mechanism))
	case x.accounts.Token == nil:
		return failed(&LoginError{first.name, errors.New("delegation tokens are not accepted")})
	default: // ids are random, so an unknown one may fail at once without revealing anything
		return x.accounts.Token(first.name, x.mechanism, func(c Credential, owner Client) Step { return x.challenge(first, account{c, owner, true}) })
	}
}

// challenge returns the server's first message.
func (x *scramExchange) challenge(first clientFirst, a account) Step {
	seed := make([]byte, seedBytes)
	if _, err := io.ReadFull(x.random, seed); err != nil {
		return failed(fmt.Errorf("nonce: %w", err))
	}
	x.name, x.nonce = first.name, first.nonce+string(randomText(seed))
	x.repeated = first.nonce + x.nonce
	x.account = a
	answer := "r=" + x.nonce + ",s=" + base64.StdEncoding.EncodeToString(x.account.Salt) + ",i=" + strconv.Itoa(int(x.account.Iterations))
	x.exchanged = first.bare + "," + answer
	return Step{Message: []byte(answer)}
}

func (x *scramExchange) finish(message string) Step {
	final, err := parseClientFinal(message)
	if err != nil {
		return failed(&LoginError{x.name, err})
	}
	// Both forms contain the server's fresh nonce and are covered by the proof, so neither can be replayed. Nonces are no
	// secrets.
	if final.nonce != x.nonce && final.nonce != x.repeated {
		return failed(&LoginError{x.name, errors.New("the nonce does not belong to this authentication")})
	}
	covered := x.exchanged + "," + final.unproven
	// The proof is the client's key, hidden by a signature that only the owner of the key and this server can compute.
	key := x.mechanism.hmac(x.account.StoredKey, covered)
	proven := len(final.proof) == len(key)
	subtle.XORBytes(key, key, final.proof)
	if subtle.ConstantTimeCompare(x.mechanism.hash(key), x.account.StoredKey) != 1 {
		proven = false
	}
	signature := x.mechanism.hmac(x.account.ServerKey, covered)
	return x.account.verdict(x.name, proven, []byte("v="+base64.StdEncoding.EncodeToString(signature)))
}

var errOtherName = errors.New("the client asks to act as another user")

// clientFirst is the client's first message: "n,[a=NAME],n=NAME,r=NONCE[,EXTENSION]...".
type clientFirst struct {
	authorize, name, nonce string
	token                  bool   // the name is that of a delegation token (KIP-48)
	bare                   string // what the proof covers
}

var errScramForm = errors.New("malformed SCRAM message")

func parseClientFirst(message string) (f clientFirst, err error) {
	flag, rest, ok := strings.Cut(message, ",")
	if !ok || flag != "n" && flag != "y" { // "y": the client supports channel binding, which the server does not offer
		return f, errScramForm
	}
	authorize, bare, ok := strings.Cut(rest, ",")
	if !ok {
		return f, errScramForm
	}
	if authorize != "" {
		if f.authorize, ok = attribute(authorize, "a="); !ok {
			return f, errScramForm
		}
		if f.authorize, ok = unescapeName(f.authorize); !ok {
			return f, errScramForm
		}
	}
	f.bare = bare
	fields := strings.Split(bare, ",")
	if len(fields) < 2 {
		return f, errScramForm
	}
	name, isName := attribute(fields[0], "n=")
	nonce, isNonce := attribute(fields[1], "r=")
	if f.name, ok = unescapeName(name); !ok || !isName || !isNonce || !printable(nonce) {
		return f, errScramForm
	}
	f.nonce = nonce
	for _, extension := range fields[2:] {
		f.token = f.token || extension == "tokenauth=true"
	}
	return f, nil
}

// clientFinal is the client's last message: "c=BINDING,r=NONCE[,EXTENSION]...,p=PROOF".
type clientFinal struct {
	nonce    string
	proof    []byte
	unproven string // the message before the proof
}

// parseClientFinal parses the client's last message. It does not compare the binding with the first message, because
// clients with an authorization id send the binding of an empty one.
func parseClientFinal(message string) (f clientFinal, err error) {
	at := strings.LastIndex(message, ",p=")
	if at < 0 {
		return f, errScramForm
	}
	f.unproven = message[:at]
	fields := strings.Split(f.unproven, ",")
	if len(fields) < 2 {
		return f, errScramForm
	}
	binding, isBinding := attribute(fields[0], "c=")
	nonce, isNonce := attribute(fields[1], "r=")
	if _, err := base64.StdEncoding.DecodeString(binding); err != nil || !isBinding || !isNonce {
		return f, errScramForm
	}
	f.nonce = nonce
	if f.proof, err = base64.StdEncoding.DecodeString(message[at+len(",p="):]); err != nil {
		return f, errScramForm
	}
	return f, nil
}

// attribute returns the value of a field. It returns false if the value is empty or the name differs.
func attribute(field, name string) (string, bool) {
	value, ok := strings.CutPrefix(field, name)
	return value, ok && value != ""
}

// unescapeName decodes a name in which "=2C" is a comma and "=3D" an equal sign.
func unescapeName(s string) (string, bool) {
	parts := strings.Split(s, "=")
	for i, p := range parts[1:] {
		code, rest, ok := "", "", len(p) >= 2
		if ok {
			code, rest = p[:2], p[2:]
		}
		switch code {
		case "2C":
			parts[i+1] = "," + rest
		case "3D":
			parts[i+1] = "=" + rest
		default:
			return "", false
		}
	}
	name := strings.Join(parts, "")
	return name, name != "" && !strings.Contains(name, "\x00")
}

// printable reports whether a nonce has only valid characters. Commas were removed before.
func printable(s string) bool {
	for i := range len(s) {
		if s[i] < 0x21 || s[i] > 0x7e {
			return false
		}
	}
	return s != ""
}
