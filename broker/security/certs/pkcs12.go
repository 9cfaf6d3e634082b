package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"slices"

	"software.sslmate.com/src/go-pkcs12"
)

// go-pkcs12 reads only stores in DER with one key, or with nothing but trusted certificates. keytool can put several of
// both into one file, Kafka's guides import the CA into the key store, and a key may have its own password. openEntries
// reads such stores, after go-pkcs12 has checked the password against the checksum.

var (
	oidData          = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 1}
	oidEncryptedData = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 7, 6}
	oidPlainKey      = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 1}
	oidEncryptedKey  = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 2}
	oidCertificate   = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 12, 10, 1, 3}
	// oidTrusted marks certificates that Java trusts. Others belong to the chains of keys.
	oidTrusted = asn1.ObjectIdentifier{2, 16, 840, 1, 113894, 746875, 1, 1}
)

// isPKCS12 reports whether a file begins as PKCS12 does: with a SEQUENCE whose first element is the version, 3.
func isPKCS12(text []byte) bool {
	_, content, ok := berLength(text)
	return ok && text[0] == derList && bytes.HasPrefix(content, []byte{asn1.TagInteger, 1, 3})
}

func keysOfPKCS12(text []byte, s *Source) (all []tls.Certificate, err error) {
	if text, err = definite(text); err != nil {
		return nil, err
	}
	var e entries
	key, leaf, rest, err := pkcs12.DecodeChain(text, s.Password)
	switch {
	case err == nil:
		e.keys, e.certs = []any{key}, append([]*x509.Certificate{leaf}, rest...)
	case errors.Is(err, pkcs12.ErrIncorrectPassword):
		return nil, s.errPassword()
	default:
		if e, err = openEntries(text, s); err != nil {
			return nil, err
		}
	}
	for _, key := range e.keys {
		pair, err := pairOf(key, e.certs)
		if err != nil {
			return nil, errors.Join(err, e.unreadable)
		}
		pair.Certificate = chainOf(pair.Leaf, e.certs)
		all = append(all, pair)
	}
	return all, nil
}

func trustOfPKCS12(text []byte, s *Source) (all [][]byte, err error) {
	if text, err = definite(text); err != nil {
		return nil, err
	}
	switch certs, err := pkcs12.DecodeTrustStore(text, s.Password); {
	case err == nil:
		for _, c := range certs {
			all = append(all, c.Raw)
		}
		return all, nil
	case errors.Is(err, pkcs12.ErrIncorrectPassword):
		return nil, s.errPassword()
	}
	e, err := openEntries(text, s)
	if err != nil {
		return nil, err
	}
	for _, key := range e.keys {
		pair, err := pairOf(key, e.certs)
		if err != nil {
			return nil, errors.Join(err, e.unreadable)
		}
		e.trusted = append(e.trusted, pair.Leaf.Raw)
	}
	if len(e.trusted) == 0 && len(e.certs) > 0 {
		return nil, errors.New("none of its certificates is marked as trusted, as keytool -importcert does: use that, or name the PEM file of the certificates")
	}
	return e.trusted, nil
}

// chainOf returns a certificate, followed by the certificates of its issuers as far as they are in all.
func chainOf(c *x509.Certificate, all []*x509.Certificate) (chain [][]byte) {
	for c != nil && len(chain) <= len(all) {
		chain = append(chain, c.Raw)
		if bytes.Equal(c.RawIssuer, c.RawSubject) {
			break
		}
		signers := slices.IndexFunc(all, func(other *x509.Certificate) bool {
			return bytes.Equal(other.RawSubject, c.RawIssuer) && c.CheckSignatureFrom(other) == nil
		})
		if signers < 0 {
			break
		}
		c = all[signers]
	}
	return chain
}

// entries has the content of a PKCS12 store.
type entries struct {
	keys       []any
	certs      []*x509.Certificate // all that crypto/x509 accepts
	unreadable error               // why it refuses one of the others
	trusted    [][]byte            // certificates that are marked as trusted
}

// The structures of a PKCS12 store (RFC 7292, section 4).
type (
	contentInfo struct {
		Type    asn1.ObjectIdentifier
		Content asn1.RawValue `asn1:"tag:0,explicit,optional"`
	}
	encryptedData struct {
		Version int
		Info    struct {
			Type      asn1.ObjectIdentifier
			Algorithm pkix.AlgorithmIdentifier
			Data      asn1.RawValue `asn1:"tag:0,optional"`
		}
	}
	safeBag struct {
		Kind       asn1.ObjectIdentifier
		Value      asn1.RawValue `asn1:"tag:0,explicit"`
		Attributes []attribute   `asn1:"set,optional"`
	}
	attribute struct {
		ID     asn1.ObjectIdentifier
		Values asn1.RawValue `asn1:"set"`
	}
)

// openEntries reads all entries of a store. It does not check the checksum.
func openEntries(text []byte, s *Source) (e entries, err error) {
	var store struct {
		Version  int
		Safe     contentInfo
		Checksum asn1.RawValue `asn1:"optional"`
	}
	var parts []contentInfo
	if err := unmarshalBER(text, &store); err != nil {
		return e, err
	}
	if err := unmarshalInner(store.Safe.Content.Bytes, &parts); err != nil {
		return e, err
	}
	for _, p := range parts {
		bags, err := p.open(s.Password)
		if err != nil {
			return e, err
		}
		for i := range bags {
			if err := e.add(&bags[i], s); err != nil {
				return e, err
			}
		}
	}
	return e, nil
}

// unmarshalInner parses the content of an OCTET STRING.
func unmarshalInner(der []byte, into any) error {
	var inner []byte
	if err := unmarshalBER(der, &inner); err != nil {
		return err
	}
	return unmarshalBER(inner, into)
}

func (c *contentInfo) open(password string) (bags []safeBag, err error) {
	switch {
	case c.Type.Equal(oidData):
		err = unmarshalInner(c.Content.Bytes, &bags)
	case c.Type.Equal(oidEncryptedData):
		var d encryptedData
		if err := unmarshalBER(c.Content.Bytes, &d); err != nil {
			return nil, err
		}
		data, err := joined(d.Info.Data)
		if err != nil {
			return nil, err
		}
		plain, err := decrypt(d.Info.Algorithm, data, password)
		if err != nil {
			return nil, err
		}
		err = unmarshalBER(plain, &bags)
		return bags, err
	default:
		err = errEncryption
	}
	return bags, err
}

func (e *entries) add(b *safeBag, s *Source) error {
	switch {
	case b.Kind.Equal(oidPlainKey):
		key, err := parseKey(b.Value.Bytes)
		e.keys = append(e.keys, key)
		return err
	case b.Kind.Equal(oidEncryptedKey):
		key, err := decryptKey(b.Value.Bytes, s.Password)
		if errors.Is(err, errNotOpened) {
			key, err = decryptKey(b.Value.Bytes, s.KeyPassword)
		}
		if errors.Is(err, errNotOpened) {
			return errKeyPassword(s.KeyPassword)
		}
		e.keys = append(e.keys, key)
		return err
	case b.Kind.Equal(oidCertificate):
		var value struct {
			Kind asn1.ObjectIdentifier
			DER  []byte `asn1:"tag:0,explicit"`
		}
		if err := unmarshal(b.Value.Bytes, &value); err != nil {
			return err
		}
		if c, err := x509.ParseCertificate(value.DER); err == nil {
			e.certs = append(e.certs, c)
		} else {
			e.unreadable = err
		}
		if slices.ContainsFunc(b.Attributes, func(a attribute) bool { return a.ID.Equal(oidTrusted) }) {
			e.trusted = append(e.trusted, value.DER)
		}
	}
	return nil // ignore other entries, such as secret keys
}
