package auth

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"errors"
	"fmt"
	"hash"
	"io"
	"math/big"
)

// Scram is a SCRAM mechanism (RFC 5802), which checks a password without receiving it. The numbers are those of Kafka's
// protocol.
type Scram int8

// The mechanisms of Scram.
const (
	SHA256 Scram = 1
	SHA512 Scram = 2
)

// Scrams has the mechanisms for which users have credentials.
var Scrams = []Scram{SHA256, SHA512}

// The limits for the iterations of PBKDF2, as in Kafka. New credentials have MinIterations, like those of Kafka's tools,
// and so have the pretended credentials of unknown users.
const (
	MinIterations = 4096
	MaxIterations = 16384
)

// hashes has the hash function of each mechanism.
var hashes = [...]func() hash.Hash{SHA256: sha256.New, SHA512: sha512.New}

// String returns the name that clients send.
func (m Scram) String() string {
	switch m {
	case SHA256:
		return "SCRAM-SHA-256"
	case SHA512:
		return "SCRAM-SHA-512"
	default:
		return fmt.Sprintf("Scram(%d)", int8(m))
	}
}

// Known reports whether m is a valid mechanism.
func (m Scram) Known() bool { return m == SHA256 || m == SHA512 }

func (m Scram) hmac(key []byte, message string) []byte {
	h := hmac.New(hashes[m], key)
	_, _ = io.WriteString(h, message)
	return h.Sum(nil)
}

func (m Scram) hash(b []byte) []byte {
	h := hashes[m]()
	_, _ = h.Write(b)
	return h.Sum(nil)
}

// Credential is the stored form of a password for one mechanism.
type Credential struct {
	Mechanism                  Scram
	Iterations                 int32
	Salt, StoredKey, ServerKey []byte
}

// Salted is a salted password, as in AlterUserScramCredentials. It must be kept as secret as the password.
type Salted struct {
	Mechanism  Scram
	Iterations int32
	Salt       []byte
	Password   []byte // derived with PBKDF2
}

// Salt derives the salted password for a new credential. It takes about a millisecond.
func Salt(m Scram, password string, random io.Reader) (Salted, error) {
	if password == "" {
		return Salted{}, errors.New("the password is empty")
	}
	seed := make([]byte, seedBytes)
	if _, err := io.ReadFull(random, seed); err != nil {
		return Salted{}, err
	}
	s := Salted{Mechanism: m, Iterations: MinIterations, Salt: randomText(seed)}
	key, err := derive(m, password, s.Salt, s.Iterations)
	s.Password = key
	return s, err
}

// Credential returns the form to store.
func (s Salted) Credential() Credential {
	return Credential{
		Mechanism: s.Mechanism, Iterations: s.Iterations, Salt: s.Salt,
		StoredKey: s.Mechanism.hash(s.Mechanism.hmac(s.Password, "Client Key")),
		ServerKey: s.Mechanism.hmac(s.Password, "Server Key"),
	}
}

// NewPassword returns a random password of 130 bits, in small letters and digits.
func NewPassword(random io.Reader) (string, error) {
	seed := make([]byte, seedBytes)
	if _, err := io.ReadFull(random, seed); err != nil {
		return "", err
	}
	return string(randomText(seed)), nil
}

// derive computes PBKDF2. Its processor time is proportional to the iterations.
func derive(m Scram, password string, salt []byte, iterations int32) ([]byte, error) {
	return pbkdf2.Key(hashes[m], password, salt, int(iterations), hashes[m]().Size())
}

// isPassword reports whether the credential was made from a password. It takes as long as derive.
func (c Credential) isPassword(password string) bool {
	key, err := derive(c.Mechanism, password, c.Salt, c.Iterations)
	if err != nil {
		return false
	}
	return subtle.ConstantTimeCompare(c.Mechanism.hash(c.Mechanism.hmac(key, "Client Key")), c.StoredKey) == 1
}

// seedBytes is the length of the seed for randomText.
const seedBytes = 17

// randomText returns a number of 130 bits in base 36. Kafka's tools make salts of this form, so that the salts of unknown
// users look like real ones.
func randomText(seed []byte) []byte {
	n := new(big.Int).SetBytes(seed[:seedBytes])
	return []byte(n.Rsh(n, 6).Text(36))
}

// Accounts finds the credentials of users.
type Accounts struct {
	// Find returns a user's credential for a mechanism, and the session number of the user (Client.Session).
	Find func(name string, m Scram) (c Credential, session uint64, ok bool)
	// Secret determines the pretended credentials of unknown users. They are constant while it is.
	Secret []byte
	// Token finds delegation tokens; nil if there are none.
	Token TokenFinder
}

// TokenFinder looks up a delegation token. It returns the step of found, which gets the token's credential and the client
// that it stands for, or a failure. It may do both in Step.Later.
type TokenFinder func(id string, m Scram, found func(Credential, Client) Step) Step

// account is the credential that a login is checked against. The one of an unknown user matches no password.
type account struct {
	Credential
	client Client // who is authenticated by the credential
	exists bool
}

// lookup returns the account for a name. It takes the same time whether the user exists or not.
func (a *Accounts) lookup(name string, m Scram) account {
	seed := m.hmac(a.Secret, m.String()+"\x00"+name)
	c := account{Credential: Credential{
		Mechanism: m, Iterations: MinIterations, Salt: randomText(seed), StoredKey: m.hash(seed), ServerKey: seed,
	}}
	if found, session, ok := a.Find(name, m); ok {
		c = account{found, Client{Name: name, Session: session}, true}
	}
	return c
}

// These errors differ only in the log. The client gets the same answer.
var (
	errWrongPassword = errors.New("wrong password")
	errWrongHMAC     = errors.New("wrong HMAC of a delegation token, or it was created on a node with another delegation.token.secret.key")
	errUnknownUser   = errors.New("unknown user")
)

// verdict returns the last step of a login. message is for the client if the login succeeds.
func (a *account) verdict(name string, proven bool, message []byte) Step {
	switch {
	case !a.exists:
		return failed(&LoginError{name, errUnknownUser})
	case !proven && a.client.Token != "":
		return failed(&LoginError{name, errWrongHMAC})
	case !proven:
		return failed(&LoginError{name, errWrongPassword})
	default:
		return Step{Message: message, Client: new(a.client)}
	}
}

// LoginError is the failure of a login with a known user name.
type LoginError struct {
	Name   string
	Reason error
}

func (e *LoginError) Error() string { return e.Reason.Error() }

// Unwrap returns the reason.
func (e *LoginError) Unwrap() error { return e.Reason }
