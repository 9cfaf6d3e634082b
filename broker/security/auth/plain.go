package auth

import (
	"context"
	"errors"
	"strings"
)

// plainExchange is the server's side of PLAIN (RFC 4616): the client sends one message with name and password.
type plainExchange struct {
	accounts Accounts
	listed   map[string]Credential
}

// NewPlain returns the exchange of PLAIN. It checks passwords against the users' SCRAM credentials. listed has further
// users, from the node's settings file. If a name is in both, the password in the file counts.
func NewPlain(a Accounts, listed map[string]Credential) Exchange { return &plainExchange{a, listed} }

func (x *plainExchange) Next(message []byte) Step {
	authorize, name, password, err := parsePlain(string(message))
	switch {
	case err != nil:
		return failed(err)
	case authorize != "" && authorize != name:
		return failed(&LoginError{name, errOtherName})
	}
	a := x.lookup(name)
	return Step{Later: func(context.Context) Step { return a.verdict(name, a.isPassword(password), []byte{}) }}
}

// lookup returns any credential of a user, because each can check a password.
func (x *plainExchange) lookup(name string) account {
	a, other := x.accounts.lookup(name, SHA256), x.accounts.lookup(name, SHA512)
	if !a.exists && other.exists {
		a = other
	}
	if c, ok := x.listed[name]; ok {
		a = account{c, Client{Name: name}, true}
	}
	return a
}

func parsePlain(message string) (authorize, name, password string, err error) {
	parts := strings.Split(message, "\x00")
	if len(parts) != 3 {
		return "", "", "", errors.New("malformed PLAIN message")
	}
	authorize, name, password = parts[0], parts[1], parts[2]
	switch {
	case name == "":
		return "", "", "", errors.New("no user name")
	case password == "":
		return "", "", "", &LoginError{name, errors.New("no password")}
	}
	return authorize, name, password, nil
}
