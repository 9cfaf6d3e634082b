package certs

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"millrace/internal/textfile"
)

// form is the format of a key store or trust store.
type form int8

const (
	formPEM form = iota
	formPKCS12
	formJKS
	formDER // certificates or a key, as in PEM but not encoded
)

// The first bytes of Java's stores.
const (
	magicJKS   = 0xfeedfeed
	magicJCEKS = 0xcececece
	derList    = 0x30 // a SEQUENCE, as PKCS12 and DER files are
)

// formOf detects the format from the first bytes.
func formOf(text []byte) (form, error) {
	switch {
	case len(text) == 0:
		return 0, errors.New("it is empty")
	case len(text) >= 4 && binary.BigEndian.Uint32(text) == magicJKS:
		return formJKS, nil
	case len(text) >= 4 && binary.BigEndian.Uint32(text) == magicJCEKS:
		return 0, errors.New("JCEKS stores cannot be read: keytool -importkeystore -deststoretype PKCS12 makes another one of it")
	case isPKCS12(text):
		return formPKCS12, nil
	case strings.Contains(textfile.Decode(text), "-----BEGIN"):
		return formPEM, nil
	case text[0] == derList:
		return formDER, nil
	default:
		return 0, errors.New("it is neither JKS nor PKCS12 nor PEM in UTF-8")
	}
}

// readKeys returns the private keys of a store with their certificate chains.
func readKeys(text []byte, s *Source) ([]tls.Certificate, error) {
	f, err := formOf(text)
	if err != nil {
		return nil, err
	}
	var all []tls.Certificate
	switch f {
	case formJKS:
		all, err = keysOfJKS(text, s)
	case formPKCS12:
		all, err = keysOfPKCS12(text, s)
	case formDER:
		err = errors.New("it is a DER file, which cannot hold both a key and its certificate: convert them with openssl pkey -inform der and openssl x509 -inform der, and put both into one file")
	default:
		all, err = keysOfPEM(textfile.Decode(text), s)
	}
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, errNoKey
	}
	return all, nil
}

// errPassword returns the error for a store whose checksum does not match its password.
func (s *Source) errPassword() error {
	if s.Password == "" {
		return fmt.Errorf("its password is missing: %s", strings.ReplaceAll(s.Setting, "location", "password"))
	}
	return errors.New("the password is wrong, or the file is damaged" + oddPassword(s.Password))
}

// oddPassword returns a remark for an error message if a password seems to have been copied with quotes or special
// spaces; otherwise "". It does not quote the password.
func oddPassword(password string) string {
	switch {
	case strings.IndexFunc(password, func(r rune) bool { return unicode.Is(unicode.Quotation_Mark, r) }) == 0:
		return " (the password begins with a quote, and quotes are part of the value in a properties file)"
	case strings.ContainsFunc(password, func(r rune) bool { return r > unicode.MaxASCII && unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) }):
		return " (the password contains a no-break or invisible space)"
	default:
		return ""
	}
}

// block matches one block of a PEM text. encoding/pem needs line breaks, which values in a properties file may have lost.
var block = regexp.MustCompile(`(?s)-----BEGIN ([A-Z0-9 ]+)-----(.*?)-----END [A-Z0-9 ]+-----`)

// blocksOf decodes the blocks of a PEM text whose type ends with kind.
func blocksOf(text, kind string) (kinds []string, all [][]byte, err error) {
	for _, m := range block.FindAllStringSubmatch(text, -1) {
		if !strings.HasSuffix(m[1], kind) {
			continue
		}
		if strings.Contains(m[2], ":") { // headers
			return nil, nil, errors.New("the private key is encrypted in an old way: openssl pkcs8 -topk8 makes a new one of it")
		}
		der, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(m[2]), ""))
		if err != nil {
			return nil, nil, fmt.Errorf("PEM block %s: %w", m[1], err)
		}
		kinds, all = append(kinds, m[1]), append(all, der)
	}
	return kinds, all, nil
}

func certificatesOfPEM(text string) (all []*x509.Certificate, err error) {
	_, blocks, err := blocksOf(text, "CERTIFICATE")
	if err != nil {
		return nil, err
	}
	for _, block := range blocks {
		der, _ := cutTrustSettings(block)
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	return all, nil
}

func keysOfPEM(text string, s *Source) ([]tls.Certificate, error) {
	kinds, blocks, err := blocksOf(text, "PRIVATE KEY")
	switch {
	case err != nil:
		return nil, err
	case len(blocks) == 0:
		return nil, errNoKey
	case len(blocks) > 1:
		return nil, fmt.Errorf("there are %d private keys in it, and one is needed", len(blocks))
	}
	key, err := privateKey(kinds[0], blocks[0], s.KeyPassword)
	if err != nil {
		return nil, err
	}
	chain, err := certificatesOfPEM(text)
	if err != nil {
		return nil, err
	}
	pair, err := pairOf(key, chain)
	return []tls.Certificate{pair}, err
}

func privateKey(kind string, der []byte, password string) (any, error) {
	switch kind {
	case "ENCRYPTED PRIVATE KEY":
		if password == "" {
			return nil, errors.New("the private key is encrypted: its password belongs into ssl.key.password")
		}
		key, err := decryptKey(der, password)
		if errors.Is(err, errNotOpened) {
			return nil, errKeyPassword(password)
		}
		return key, err
	case "RSA PRIVATE KEY":
		return x509.ParsePKCS1PrivateKey(der)
	case "EC PRIVATE KEY":
		return x509.ParseECPrivateKey(der)
	default:
		return parseKey(der)
	}
}

// supportedKeys names the keys that crypto/tls can use, for messages.
const supportedKeys = "RSA with 1024 to 8192 bits (not RSA-PSS), ECDSA or Ed25519"

// parseKey parses a PKCS8 key.
func parseKey(der []byte) (any, error) {
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, fmt.Errorf("the private key is damaged, or is not %s: %w", supportedKeys, err)
	}
	return key, nil
}

// errKeyPassword returns the error for a private key that a password does not decrypt.
func errKeyPassword(password string) error {
	return errors.New("the private key cannot be decrypted: is ssl.key.password its password?" + oddPassword(password))
}

// pairOf returns a key with its chain: the key's own certificate first, then the others in their order.
func pairOf(key any, chain []*x509.Certificate) (tls.Certificate, error) {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return tls.Certificate{}, fmt.Errorf("a private key of type %T cannot be used", key)
	}
	public, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	if !ok {
		return tls.Certificate{}, fmt.Errorf("a private key of type %T cannot be used", key)
	}
	pair := tls.Certificate{PrivateKey: key}
	var others [][]byte
	for _, c := range chain {
		if pair.Leaf == nil && public.Equal(c.PublicKey) {
			pair.Leaf = c
			continue
		}
		others = append(others, c.Raw)
	}
	if pair.Leaf == nil {
		return tls.Certificate{}, errors.New("no certificate belongs to the private key")
	}
	pair.Certificate = append([][]byte{pair.Leaf.Raw}, others...)
	return pair, nil
}
