package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"millrace/broker/security/auth"
)

// nameBytesMax is the limit for user names, as for those of SCRAM.
const nameBytesMax = 1024

// Acceptor verifies the tickets for one principal. Any goroutine may use it.
type Acceptor struct {
	keytab       *keytabFile
	conf         profile
	defaultRealm string // to which the rule DEFAULT applies
	rules        auth.LocalRules
	reserved     []string
	replays      *ReplayCache
	now          func() time.Time
}

// Summary describes the principal and the keys of a listener. It has no secret.
type Summary struct {
	Principal    string
	Instance     string // the host in Principal
	DefaultRealm string // to which the rule DEFAULT applies
	Path         string // of the keytab
	Keys         string // versions and types of the keys in use
	Skipped      string // the same for the principal's keys that are not AES; "" if there are none
}

// Open reads krb5.conf and the keytab. It fails unless the keytab has an AES key of the principal.
func Open(s auth.KerberosSettings, replays *ReplayCache, now func() time.Time, log *slog.Logger) (*Acceptor, error) {
	summary, ring, conf, err := load(s)
	if err != nil {
		return nil, err
	}
	log.Info("keytab read", "principal", summary.Principal, "keys", summary.Keys, "default_realm", summary.DefaultRealm)
	return &Acceptor{
		keytab: &keytabFile{path: summary.Path, principal: summary.Principal, log: log, ring: ring},
		conf:   conf, defaultRealm: summary.DefaultRealm, rules: s.Rules, reserved: s.Reserved, replays: replays, now: now,
	}, nil
}

// Inspect reads what Open reads, and describes it.
func Inspect(s auth.KerberosSettings) (Summary, error) {
	summary, _, _, err := load(s)
	return summary, err
}

func load(s auth.KerberosSettings) (Summary, *keyring, profile, error) {
	conf, err := readProfile(s.ConfigFile)
	if err != nil {
		return Summary{}, nil, nil, err
	}
	principal, err := conf.qualify(s.Principal)
	if err != nil {
		return Summary{}, nil, nil, err
	}
	path := filePath(s.Keytab)
	ring, err := readKeyring(path, principal)
	if err != nil {
		return Summary{}, nil, nil, err
	}
	name, realm, _ := strings.Cut(principal, "@")
	_, instance, _ := strings.Cut(name, "/")
	return Summary{
		Principal: principal, Instance: instance, DefaultRealm: cmp.Or(conf.defaultRealm(), realm),
		Path: path, Keys: describe(ring.usable), Skipped: describe(ring.skipped),
	}, ring, conf, nil
}

// filePath removes the type FILE: from the name of a keytab or ticket cache.
func filePath(name string) string {
	if kind, path, ok := strings.Cut(name, ":"); ok && strings.EqualFold(kind, "FILE") {
		return path
	}
	return name
}

// NewExchange returns the broker's side of one authentication.
func (a *Acceptor) NewExchange() auth.Exchange { return &exchange{acceptor: a} }

// temporary wraps a failure after which a client should try again with a new authenticator.
type temporary struct{ error }

func (t temporary) Unwrap() error { return t.error }

// accept verifies a client's first token, and returns it with the client's user name.
func (a *Acceptor) accept(token []byte) (r *request, user string, err error) {
	defer survive(&err, errMalformed)
	now := a.now()
	if r, err = openRequest(token, a.keytab.current(now), a.keytab.principal); err != nil {
		return nil, "", err
	}
	if user, err = a.admit(r, now); err != nil {
		return nil, "", &auth.LoginError{Name: r.client(), Reason: err}
	}
	return r, user, nil
}

// admit decides about a request that has been decrypted. Only those that pass all other checks enter the replay cache.
func (a *Acceptor) admit(r *request, now time.Time) (user string, err error) {
	if err := r.check(now); errors.Is(err, errEarlyTicket) {
		return "", temporary{err}
	} else if err != nil {
		return "", err
	}
	_, realm, _ := strings.Cut(a.keytab.principal, "@")
	if err := a.conf.checkTransited(&r.ticket, realm); err != nil {
		return "", err
	}
	user, err = a.rules.Name(r.ticket.CName.NameString, r.ticket.CRealm, a.defaultRealm)
	switch {
	case err != nil:
		return "", err
	case len(user) > nameBytesMax || !utf8.ValidString(user):
		return "", fmt.Errorf("the user name is longer than %d bytes, or is not UTF-8", nameBytesMax)
	case slices.Contains(a.reserved, user):
		return "", fmt.Errorf("the user name %s is in millrace.kerberos.reserved.names, where --secure puts its super user unless the configuration has super.users", user)
	}
	if err := a.replays.add(r.ciphertext, user, r.authenticator.CTime, now); err != nil {
		return "", temporary{err}
	}
	return user, nil
}
