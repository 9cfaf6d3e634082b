package kerberos

import (
	"bytes"
	"crypto/hmac"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
)

// The first bytes of the content of context tokens (RFC 4121, section 4.1): the OID of Kerberos 5 and the token's type.
const (
	kerberosOID = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"
	apRequest   = kerberosOID + "\x01\x00"
	apReply     = kerberosOID + "\x02\x00"
)

// The checksum of an authenticator has the flags of the context (RFC 4121, section 4.1.1).
const (
	gssChecksumType  = 0x8003
	gssChecksumBytes = 24 // without delegated credentials
	gssBindingsBytes = 16
	gssFlagsAt       = 20

	flagMutual    = 2
	flagIntegrity = 32
)

var errNotKerberos = errors.New("the client's first message is no Kerberos token: the client may have fallen back to NTLM or SPNEGO")

// frame returns a context token with a Kerberos message. kind is apRequest or apReply.
func frame(kind string, message []byte) ([]byte, error) {
	return asn1.Marshal(asn1.RawValue{Class: asn1.ClassApplication, IsCompound: true, Bytes: append([]byte(kind), message...)})
}

// unframe returns the Kerberos message of a context token.
func unframe(kind string, token []byte) ([]byte, error) {
	var outer asn1.RawValue
	if _, err := asn1.Unmarshal(token, &outer); err != nil || outer.Class != asn1.ClassApplication || outer.Tag != 0 {
		return nil, errNotKerberos
	}
	message, ok := bytes.CutPrefix(outer.Bytes, []byte(kind))
	if !ok {
		return nil, errNotKerberos
	}
	return message, nil
}

// sender is the side that writes a wrap token.
type sender struct {
	flags byte
	usage uint32
}

var (
	byAcceptor  = sender{1, keyusage.GSSAPI_ACCEPTOR_SEAL}
	byInitiator = sender{0, keyusage.GSSAPI_INITIATOR_SEAL}
)

const (
	wrapHeaderBytes = 16
	wrapKnownFlags  = 7 // sent by the acceptor, sealed, with the acceptor's subkey; receivers must ignore the others

	// noLayer is the bit for "no security layer" in the first byte of the payloads, which have layersBytes at least.
	noLayer     = 1
	layersBytes = 4
)

// wrap returns a wrap token that is neither sealed nor rotated (RFC 4121, section 4.2.6.2).
func (s sender) wrap(payload []byte, k key, sequence uint32) ([]byte, error) {
	header := binary.BigEndian.AppendUint64([]byte{5, 4, s.flags, 0xff, 0, 0, 0, 0}, uint64(sequence))
	sum, err := s.checksum(header, payload, k)
	binary.BigEndian.PutUint16(header[4:], uint16(len(sum)))
	return slices.Concat(header, payload, sum), err
}

// unwrap verifies a wrap token that is not sealed, and returns its payload. It ignores the sequence number, because
// clients written in Go always send 0, and each side sends only one such token.
func (s sender) unwrap(token []byte, k key) ([]byte, error) {
	sumBytes := aesTypes[k.KeyType].checksumBytes
	if len(token) < wrapHeaderBytes+sumBytes || token[0] != 5 || token[1] != 4 || token[3] != 0xff {
		return nil, errors.New("malformed wrap token")
	}
	header, body := token[:wrapHeaderBytes], token[wrapHeaderBytes:]
	if header[2]&wrapKnownFlags != s.flags {
		return nil, errors.New("the wrap token is sealed or has the wrong direction")
	}
	rotation := int(binary.BigEndian.Uint16(header[6:])) % len(body) // Windows moves the checksum to the front
	body = slices.Concat(body[rotation:], body[:rotation])
	payload, got := body[:len(body)-sumBytes], body[len(body)-sumBytes:]
	want, err := s.checksum(header, payload, k)
	if err != nil || !hmac.Equal(got, want) {
		return nil, errors.New("the wrap token has a wrong checksum")
	}
	return payload, nil
}

// checksum covers the payload and the header without its two counts.
func (s sender) checksum(header, payload []byte, k key) ([]byte, error) {
	cipher, err := crypto.GetEtype(k.KeyType)
	if err != nil {
		return nil, err
	}
	return cipher.GetChecksumHash(k.KeyValue, slices.Concat(payload, header[:4], make([]byte, 4), header[8:]), s.usage)
}
