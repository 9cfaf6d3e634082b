package certs

import (
	"bytes"
	"cmp"
	"crypto/sha1" // the format prescribes it
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
)

// A JKS store is a list of entries followed by a checksum, as sun.security.provider.JavaKeyStore writes it. It is read
// here because the Go library for it cannot take passwords outside Latin-1.

// jksStore is a parsed store.
type jksStore struct {
	entries           []jksEntry // ordered by alias
	covered, checksum []byte
}

// jksEntry is a private key with its chain, or a trusted certificate.
type jksEntry struct {
	alias string
	key   []byte   // encrypted; nil for a trusted certificate
	chain [][]byte // the entry's own certificate first
}

func keysOfJKS(text []byte, s *Source) (all []tls.Certificate, err error) {
	store, err := readJKS(text)
	if err != nil {
		return nil, err
	}
	if !store.hasPassword(s.Password) {
		return nil, s.errPassword()
	}
	for _, e := range store.entries {
		if e.key == nil {
			continue
		}
		pair, err := e.pair(cmp.Or(s.KeyPassword, s.Password))
		if err != nil {
			return nil, fmt.Errorf("entry %q: %w", e.alias, err)
		}
		all = append(all, pair)
	}
	return all, nil
}

// trustOfJKS returns the first certificate of each entry. Without a password the checksum is not checked, as in Java.
func trustOfJKS(text []byte, s *Source) (all [][]byte, err error) {
	store, err := readJKS(text)
	if err != nil {
		return nil, err
	}
	if s.Password != "" && !store.hasPassword(s.Password) {
		return nil, s.errPassword()
	}
	for _, e := range store.entries {
		if len(e.chain) > 0 {
			all = append(all, e.chain[0])
		}
	}
	return all, nil
}

func readJKS(text []byte) (s jksStore, err error) {
	const privateKey, trustedCertificate = 1, 2
	r := &jksReader{rest: text}
	r.take(4) // magicJKS
	version := r.number(4)
	r.damaged = r.damaged || version != 1 && version != 2
	for left := r.number(4); left > 0 && !r.damaged; left-- {
		kind, certificates := r.number(4), 1
		e := jksEntry{alias: string(r.take(r.number(2)))}
		r.take(8) // time of creation
		if kind == privateKey {
			e.key = r.take(r.number(4))
			certificates = r.number(4)
		} else if kind != trustedCertificate {
			r.damaged = true
		}
		for ; certificates > 0 && !r.damaged; certificates-- {
			if version == 2 {
				r.take(r.number(2)) // "X.509"
			}
			e.chain = append(e.chain, r.take(r.number(4)))
		}
		s.entries = append(s.entries, e)
	}
	s.covered = text[:len(text)-len(r.rest)]
	if s.checksum = r.take(sha1.Size); r.damaged {
		return s, errors.New("the JKS store is damaged or incomplete")
	}
	slices.SortFunc(s.entries, func(a, b jksEntry) int { return cmp.Compare(a.alias, b.alias) })
	return s, nil
}

// hasPassword reports whether the store's checksum was made with a password.
func (s *jksStore) hasPassword(password string) bool {
	return slices.ContainsFunc(jksPasswords(password), func(p []byte) bool {
		return bytes.Equal(sha1Of(p, []byte("Mighty Aphrodite"), s.covered), s.checksum)
	})
}

// jksReader reads the fields of a store. Past the end it returns zero values and sets damaged.
type jksReader struct {
	rest    []byte
	damaged bool
}

func (r *jksReader) take(n int) (b []byte) {
	if n < 0 || n > len(r.rest) {
		r.damaged = true
		return nil
	}
	b, r.rest = r.rest[:n], r.rest[n:]
	return b
}

// number reads a big-endian number of size bytes.
func (r *jksReader) number(size int) (n int) {
	for _, b := range r.take(size) {
		n = n<<8 | int(b)
	}
	return n
}

// jksPasswords returns the forms in which a password may have been hashed: UTF-16, as Java does, and the bytes of its
// UTF-8 taken as characters, as programs in Go do.
func jksPasswords(password string) [][]byte {
	var widened []byte
	for _, b := range []byte(password) {
		widened = append(widened, 0, b)
	}
	return [][]byte{bigEndianUTF16(password), widened}
}

func sha1Of(parts ...[]byte) []byte {
	sum := sha1.Sum(slices.Concat(parts...))
	return sum[:]
}

// pair decrypts the entry's key and returns it with its chain.
func (e *jksEntry) pair(password string) (tls.Certificate, error) {
	var k encryptedKey
	if err := unmarshal(e.key, &k); err != nil || len(k.Data) < 2*sha1.Size {
		return tls.Certificate{}, errors.New("the private key is damaged")
	}
	plain := jksDecrypt(k.Data, password)
	if plain == nil {
		return tls.Certificate{}, errKeyPassword(password)
	}
	key, err := parseKey(plain)
	if err != nil {
		return tls.Certificate{}, err
	}
	chain, err := x509.ParseCertificates(slices.Concat(e.chain...))
	if err != nil {
		return tls.Certificate{}, err
	}
	return pairOf(key, chain)
}

// jksDecrypt returns the plain text of a protected key, or nil if the password is wrong. data is a salt, the key XORed
// with a chain of hashes, and a checksum.
func jksDecrypt(data []byte, password string) []byte {
	salt, hidden, checksum := data[:sha1.Size], data[sha1.Size:len(data)-sha1.Size], data[len(data)-sha1.Size:]
	for _, p := range jksPasswords(password) {
		plain, mask := make([]byte, len(hidden)), salt
		for at := 0; at < len(plain); at += sha1.Size {
			mask = sha1Of(p, mask)
			subtle.XORBytes(plain[at:], hidden[at:], mask)
		}
		if bytes.Equal(sha1Of(p, plain), checksum) {
			return plain
		}
	}
	return nil
}
