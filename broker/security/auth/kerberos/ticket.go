package kerberos

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// maxSkew is how far the clocks of the broker, the KDC and a client may differ.
const maxSkew = 5 * time.Minute

var (
	errMalformed   = errors.New("malformed Kerberos token")
	errEarlyTicket = errors.New("the ticket is not valid yet: it is postdated, or the KDC's clock is ahead of the broker's")
)

// request is an AP-REQ whose parts have been decrypted, which proves that the KDC wrote the ticket and that the client
// has its session key.
type request struct {
	ticket        messages.EncTicketPart
	authenticator types.Authenticator
	ciphertext    []byte // of the authenticator
}

// openRequest decrypts a client's first token with the keys of the broker's principal.
func openRequest(token []byte, ring *keyring, principal string) (*request, error) {
	message, err := unframe(apRequest, token)
	if err != nil {
		return nil, err
	}
	var sealed messages.APReq
	if sealed.Unmarshal(message) != nil {
		return nil, errMalformed
	}
	plain, err := decryptTicket(&sealed.Ticket, ring, principal)
	if err != nil {
		return nil, err
	}
	r := &request{ciphertext: sealed.EncryptedAuthenticator.Cipher}
	if r.ticket.Unmarshal(plain) != nil {
		return nil, errMalformed
	}
	if err := checkKey("the ticket's session key", r.ticket.Key); err != nil {
		return nil, err
	}
	if plain, err = decrypt(r.ciphertext, r.ticket.Key, keyusage.AP_REQ_AUTHENTICATOR); err != nil {
		return nil, errors.New("the authenticator was not encrypted with the session key of its ticket")
	}
	if r.authenticator.Unmarshal(plain) != nil {
		return nil, errMalformed
	}
	return r, nil
}

// decryptTicket tries the keys of the broker's principal. The service's name in the ticket is not protected, and may be
// an alias, so it serves only to explain a failure.
func decryptTicket(t *messages.Ticket, ring *keyring, principal string) ([]byte, error) {
	keyType, version := t.EncPart.EType, uint32(t.EncPart.KVNO)
	if err := checkType("the ticket", keyType); err != nil {
		return nil, err
	}
	for _, k := range ring.candidates(keyType, version) {
		if plain, err := decrypt(t.EncPart.Cipher, k, keyusage.KDC_REP_TICKET); err == nil || errors.Is(err, errShortCiphertext) {
			return plain, err
		}
	}
	if service := t.SName.PrincipalNameString() + "@" + t.Realm; !strings.EqualFold(service, principal) {
		return nil, fmt.Errorf("the ticket is for %.200s, but the broker is %s: check the client's service name, the host name and the realm", service, principal)
	}
	needed := describe([]versionedKey{{key{KeyType: keyType}, version}})
	if slices.ContainsFunc(ring.usable, func(k versionedKey) bool { return k.KeyType == keyType && k.version == version }) {
		return nil, fmt.Errorf("the keytab's key of %s does not decrypt the ticket: the KDC has another key for %s, so write the keytab again", needed, principal)
	}
	advice := "write the keytab again"
	if version < ring.usable[0].version {
		advice = "the client needs a new ticket"
	}
	return nil, fmt.Errorf("the ticket needs the key of %s, but the keytab has %s: %s", needed, describe(ring.usable), advice)
}

// client returns the client's principal. Only the ticket has a name that the KDC vouches for.
func (r *request) client() string {
	return r.ticket.CName.PrincipalNameString() + "@" + r.ticket.CRealm
}

// check verifies the client's name, the times, and the parts of the authenticator that the exchange needs.
func (r *request) check(now time.Time) error {
	t, a := &r.ticket, &r.authenticator
	if !a.CName.Equal(t.CName) || a.CRealm != t.CRealm {
		return errors.New("the authenticator has another name or realm than the ticket")
	}
	if skew := a.CTime.Sub(now); skew.Abs() > maxSkew {
		direction := "ahead of"
		if skew < 0 {
			direction = "behind"
		}
		// Whole minutes keep the text the same for repeated attempts, which are then logged once.
		return fmt.Errorf("the client's clock is about %.0f minutes %s the broker's, and 5 are allowed: synchronize the clocks", skew.Abs().Minutes(), direction)
	}
	start := t.StartTime
	if start.IsZero() {
		start = t.AuthTime
	}
	switch sum := a.Cksum.Checksum; {
	case start.Sub(now) > maxSkew || t.Flags.At(flags.Invalid) != 0:
		return errEarlyTicket
	case now.Sub(t.EndTime) > maxSkew:
		return fmt.Errorf("the ticket expired at %s: the client needs a new one", t.EndTime.UTC().Format(time.RFC3339))
	case a.Cksum.CksumType != gssChecksumType || len(sum) < gssChecksumBytes || binary.LittleEndian.Uint32(sum) != gssBindingsBytes:
		return errors.New("the authenticator lacks the checksum of GSSAPI")
	}
	return checkKey("the client's subkey", r.contextKey())
}

// mutual reports whether the client waits for an AP-REP. The request must have passed check.
func (r *request) mutual() bool { return r.authenticator.Cksum.Checksum[gssFlagsAt]&flagMutual != 0 }

// contextKey returns the key of the wrap tokens.
func (r *request) contextKey() key {
	if sub := r.authenticator.SubKey; sub.KeyType != 0 {
		return sub
	}
	return r.ticket.Key
}
