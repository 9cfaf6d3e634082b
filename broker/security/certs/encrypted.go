package certs

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des" // older programs encrypted keys with it
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"hash"
	"unicode/utf16"
)

// The supported encryption schemes of PKCS8 and PKCS12 (RFC 8018 and 7292).
var (
	oidPBES2  = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 13}
	oidPBKDF2 = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 5, 12}
)

// pseudoRandom has the hash functions of PBKDF2 by identifier. The default is SHA-1.
var pseudoRandom = map[string]func() hash.Hash{
	"": sha1.New, "1.2.840.113549.2.7": sha1.New, "1.2.840.113549.2.9": sha256.New, "1.2.840.113549.2.10": sha512.New384, "1.2.840.113549.2.11": sha512.New,
}

type blockCipher struct {
	keyLen int // bytes
	make   func(key []byte) (cipher.Block, error)
}

// ciphers has the supported ciphers of PBES2 by identifier.
var ciphers = map[string]blockCipher{
	"2.16.840.1.101.3.4.1.2":  {16, aes.NewCipher},
	"2.16.840.1.101.3.4.1.22": {24, aes.NewCipher},
	"2.16.840.1.101.3.4.1.42": {32, aes.NewCipher},
	"1.2.840.113549.3.7":      {24, des.NewTripleDESCipher},
}

// pkcs12Ciphers has the supported schemes of RFC 7292, appendix C, by identifier. All have blocks of 8 bytes.
var pkcs12Ciphers = map[string]blockCipher{
	"1.2.840.113549.1.12.1.3": {24, des.NewTripleDESCipher},
	"1.2.840.113549.1.12.1.5": {16, newRC2},
	"1.2.840.113549.1.12.1.6": {5, newRC2},
}

var (
	// errEncryption is the error for an unsupported encryption scheme.
	errEncryption = errors.New("it is encrypted in a way that is not supported: openssl pkcs8 -topk8 -v2 aes256 makes another key of it, keytool -importkeystore another store")
	errNotOpened  = errors.New("the password does not fit")
)

// encryptedKey is the EncryptedPrivateKeyInfo of PKCS8. A PKCS12 store has one for each key.
type encryptedKey struct {
	Algorithm pkix.AlgorithmIdentifier
	Data      []byte
}

// decryptKey decrypts and parses a PKCS8 key.
func decryptKey(der []byte, password string) (any, error) {
	var k encryptedKey
	if err := unmarshal(der, &k); err != nil {
		return nil, err
	}
	plain, err := decrypt(k.Algorithm, k.Data, password)
	if err != nil {
		return nil, err
	}
	if err := unmarshal(plain, new(asn1.RawValue)); err != nil { // with a wrong password, the padding looks valid in 1 of 256 cases
		return nil, errNotOpened
	}
	return parseKey(plain)
}

// decrypt decrypts data with a key derived from the password.
func decrypt(how pkix.AlgorithmIdentifier, data []byte, password string) ([]byte, error) {
	switch old, isOld := pkcs12Ciphers[how.Algorithm.String()]; {
	case how.Algorithm.Equal(oidPBES2):
		var p struct {
			KDF, Cipher pkix.AlgorithmIdentifier
		}
		var kdf struct {
			Salt       []byte
			Iterations int
			KeyLen     int                      `asn1:"optional"`
			PRF        pkix.AlgorithmIdentifier `asn1:"optional"`
		}
		var iv []byte
		if err := errors.Join(unmarshal(how.Parameters.FullBytes, &p), unmarshal(p.Cipher.Parameters.FullBytes, &iv)); err != nil {
			return nil, err
		}
		c, known := ciphers[p.Cipher.Algorithm.String()]
		if !known || !p.KDF.Algorithm.Equal(oidPBKDF2) {
			return nil, errEncryption
		}
		if err := unmarshal(p.KDF.Parameters.FullBytes, &kdf); err != nil {
			return nil, err
		}
		newHash := pseudoRandom[kdf.PRF.Algorithm.String()]
		if newHash == nil {
			return nil, errEncryption
		}
		key, err := pbkdf2.Key(newHash, password, kdf.Salt, kdf.Iterations, c.keyLen)
		if err != nil {
			return nil, err
		}
		return c.decrypt(key, iv, data)
	case isOld:
		var p struct {
			Salt       []byte
			Iterations int
		}
		if err := unmarshal(how.Parameters.FullBytes, &p); err != nil {
			return nil, err
		}
		const forKey, forIV = 1, 2
		key, iv := deriveSHA1(forKey, old.keyLen, password, p.Salt, p.Iterations), deriveSHA1(forIV, des.BlockSize, password, p.Salt, p.Iterations)
		return old.decrypt(key, iv, data)
	default:
		return nil, errEncryption
	}
}

func (c blockCipher) decrypt(key, iv, data []byte) ([]byte, error) {
	b, err := c.make(key)
	if err != nil {
		return nil, err
	}
	size := b.BlockSize()
	if len(iv) != size || len(data) == 0 || len(data)%size != 0 {
		return nil, errors.New("it is damaged")
	}
	plain := make([]byte, len(data))
	cipher.NewCBCDecrypter(b, iv).CryptBlocks(plain, data)
	pad := int(plain[len(plain)-1])
	if pad == 0 || pad > size || !bytes.HasSuffix(plain, bytes.Repeat([]byte{byte(pad)}, pad)) {
		return nil, errNotOpened
	}
	return plain[:len(plain)-pad], nil
}

// deriveSHA1 derives n bytes from a password (RFC 7292, appendix B.2).
func deriveSHA1(purpose byte, n int, password string, salt []byte, iterations int) []byte {
	const block = 64
	text := append(bigEndianUTF16(password), 0, 0) // a BMPString with its terminator
	fill := func(b []byte) []byte {                // fill repeats b up to a whole number of blocks
		if len(b) == 0 {
			return nil
		}
		size := (len(b) + block - 1) / block * block
		return bytes.Repeat(b, size/len(b)+1)[:size]
	}
	input := append(fill(salt), fill(text)...)
	var out []byte
	for {
		sum := sha1.Sum(append(bytes.Repeat([]byte{purpose}, block), input...))
		for range iterations - 1 {
			sum = sha1.Sum(sum[:])
		}
		out = append(out, sum[:]...)
		if len(out) >= n {
			return out[:n]
		}
		// Add the repeated hash and 1 to each block of the input, as big-endian numbers.
		add := bytes.Repeat(sum[:], block/len(sum)+1)[:block]
		for at := 0; at < len(input); at += block {
			carry := 1
			for i := block - 1; i >= 0; i-- {
				carry += int(input[at+i]) + int(add[i])
				input[at+i] = byte(carry)
				carry >>= 8
			}
		}
	}
}

// bigEndianUTF16 returns a password in the form in which JKS and PKCS12 hash it.
func bigEndianUTF16(password string) (text []byte) {
	for _, unit := range utf16.Encode([]rune(password)) {
		text = append(text, byte(unit>>8), byte(unit))
	}
	return text
}

// unmarshal parses der. Trailing bytes are an error.
func unmarshal(der []byte, into any) error {
	rest, err := asn1.Unmarshal(der, into)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d bytes too many", len(rest))
	}
	return err
}
