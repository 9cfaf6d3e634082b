package jwks

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"maps"
	"math/big"
	"reflect"
	"testing"
)

func TestKeysAreReadAsIssuersServeThem(t *testing.T) {
	b64 := base64.RawURLEncoding.EncodeToString
	modulus := new(big.Int).Sub(new(big.Int).Lsh(big.NewInt(1), 2048), big.NewInt(1)) // its base64 differs by alphabet
	rsaKey := &rsa.PublicKey{N: modulus, E: 65537}
	withRSA := func(fields map[string]any) map[string]any {
		k := map[string]any{"kty": "RSA", "n": b64(modulus.Bytes()), "e": "AQAB"}
		maps.Copy(k, fields)
		return k
	}
	var point []byte // the first multiple of the generator whose x begins with a zero byte
	var ecKey *ecdsa.PublicKey
	for d := int64(1); point == nil || point[1] != 0; d++ {
		k, err := ecdsa.ParseRawPrivateKey(elliptic.P521(), big.NewInt(d).FillBytes(make([]byte, 66)))
		if err != nil {
			t.Fatal(err)
		}
		ecKey = &k.PublicKey
		if point, err = ecKey.Bytes(); err != nil {
			t.Fatal(err)
		}
	}
	edKey := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public().(ed25519.PublicKey)
	for what, c := range map[string]struct {
		fields map[string]any
		want   any
	}{
		"odd thumbprints":             {withRSA(map[string]any{"x5t": "AB:CD==", "x5t#S256": b64([]byte("short"))}), rsaKey},
		"a certificate that is wrong": {withRSA(map[string]any{"x5c": []string{"AAAA"}, "x5u": "%"}), rsaKey},
		"padded standard base64":      {withRSA(map[string]any{"n": base64.StdEncoding.EncodeToString(modulus.Bytes())}), rsaKey},
		"a byte for the sign":         {withRSA(map[string]any{"n": b64(append([]byte{0}, modulus.Bytes()...))}), rsaKey},
		"a short and a long number":   {map[string]any{"kty": "EC", "crv": "P-521", "x": b64(point[2:67]), "y": b64(append([]byte{0}, point[67:]...))}, ecKey},
		"a padded Ed25519 key":        {map[string]any{"kty": "OKP", "crv": "Ed25519", "x": base64.URLEncoding.EncodeToString(edKey)}, edKey},
	} {
		body, err := json.Marshal(map[string]any{"keys": []any{"no key", c.fields}})
		if err != nil {
			t.Fatal(err)
		}
		set, err := parse(append([]byte("\ufeff"), body...))
		if err != nil || len(set.keys) != 1 || !reflect.DeepEqual(set.keys[0].Key, c.want) {
			t.Errorf("%s: %+v, %v", what, set, err)
		}
	}
}
