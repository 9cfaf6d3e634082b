package jwks

import (
	"bytes"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"millrace/internal/textfile"
)

// keySet is the content of one response. It is immutable.
type keySet struct {
	keys    []jose.JSONWebKey // public keys for signatures
	leftOut []leftOut
}

// leftOut is a key that cannot check signatures.
type leftOut struct {
	id     string
	reason error
}

// errEncryptionKey is the reason for keys that many issuers publish beside their signing keys.
var errEncryptionKey = errors.New(`it is for encryption ("use" is "enc")`)

// parse returns the keys in a response.
func parse(body []byte) (set keySet, err error) {
	var list struct{ Keys []any }
	if err := json.Unmarshal([]byte(textfile.Decode(body)), &list); err != nil {
		return set, fmt.Errorf("no set of keys: %w", err)
	}
	for _, entry := range list.Keys {
		fields, _ := entry.(map[string]any)
		id, _ := fields["kid"].(string)
		k, err := publicKey(fields)
		if err != nil {
			set.leftOut = append(set.leftOut, leftOut{id, err})
			continue
		}
		k.KeyID = id
		set.keys = append(set.keys, k)
	}
	return set, nil
}

// minRSABits is the size below which crypto/rsa checks no signature.
const minRSABits = 1024

// coordinateBytes has the size of a coordinate on each supported curve.
var coordinateBytes = map[string]int{"P-256": 32, "P-384": 48, "P-521": 66, "Ed25519": 32}

// publicKey returns the public key of a JWK. go-jose gets only the numbers of the key, in their canonical form: it would
// refuse the key for faults in certificates and thumbprints, which issuers serve and signatures do not depend on.
func publicKey(fields map[string]any) (k jose.JSONWebKey, err error) {
	kind, _ := fields["kty"].(string)
	curve, _ := fields["crv"].(string)
	size, numbers := coordinateBytes[curve], []string{"x", "y"}
	switch {
	case fields["use"] == "enc":
		return k, errEncryptionKey
	case kind == "RSA":
		size, numbers = 0, []string{"n", "e"}
	case kind == "oct":
		return k, errors.New("it is a shared secret, with which anyone who reads it can sign tokens")
	case kind != "EC" && kind != "OKP":
		return k, fmt.Errorf("its type %.20q is not RSA, EC or OKP", kind)
	case size == 0:
		return k, fmt.Errorf("its curve %.20q is not P-256, P-384, P-521 or Ed25519", curve)
	case kind == "OKP":
		numbers = numbers[:1]
	}
	bare := map[string]string{"kty": kind, "crv": curve}
	for _, name := range numbers {
		text, _ := fields[name].(string)
		if bare[name], err = canonical(text, size); err != nil {
			return k, fmt.Errorf("its field %s: %w", name, err)
		}
	}
	text, err := json.Marshal(bare)
	if err == nil {
		err = k.UnmarshalJSON(text)
	}
	if key, ok := k.Key.(*rsa.PublicKey); ok && key.N.BitLen() < minRSABits {
		err = fmt.Errorf("it has %d bits, and RSA keys need at least %d", key.N.BitLen(), minRSABits)
	}
	return k, err
}

// toRawURL turns base64 in either alphabet, with padding and line breaks, into the form of base64.RawURLEncoding.
var toRawURL = strings.NewReplacer("+", "-", "/", "_", "=", "", " ", "", "\r", "", "\n", "")

// canonical returns a big-endian number in base64url without padding, with leading zeros only up to size bytes. Issuers
// written in Java drop leading zeros, or add one for the sign.
func canonical(text string, size int) (string, error) {
	b, err := base64.RawURLEncoding.DecodeString(toRawURL.Replace(text))
	if err != nil {
		return "", err
	}
	if b = bytes.TrimLeft(b, "\x00"); len(b) == 0 {
		return "", errors.New("it is missing or zero")
	}
	return base64.RawURLEncoding.EncodeToString(append(make([]byte, max(0, size-len(b))), b...)), nil
}
