package kerberos

import (
	"errors"
	"fmt"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/types"
)

// key is an encryption key with its type.
type key = types.EncryptionKey

// aesType describes an accepted encryption type.
type aesType struct {
	name                    string
	keyBytes, checksumBytes int
}

var aesTypes = map[int32]aesType{
	etypeID.AES128_CTS_HMAC_SHA1_96:    {"aes128-cts-hmac-sha1-96", 16, 12},
	etypeID.AES256_CTS_HMAC_SHA1_96:    {"aes256-cts-hmac-sha1-96", 32, 12},
	etypeID.AES128_CTS_HMAC_SHA256_128: {"aes128-cts-hmac-sha256-128", 16, 16},
	etypeID.AES256_CTS_HMAC_SHA384_192: {"aes256-cts-hmac-sha384-192", 32, 24},
}

// refusedTypes has the names of other encryption types that KDCs and keytabs have.
var refusedTypes = map[int32]string{
	etypeID.DES_CBC_CRC: "des-cbc-crc", etypeID.DES_CBC_MD5: "des-cbc-md5", etypeID.DES3_CBC_SHA1_KD: "des3-cbc-sha1", etypeID.RC4_HMAC: "rc4-hmac",
	etypeID.CAMELLIA128_CTS_CMAC: "camellia128-cts-cmac", etypeID.CAMELLIA256_CTS_CMAC: "camellia256-cts-cmac",
}

func typeName(id int32) string {
	if t, ok := aesTypes[id]; ok {
		return t.name
	}
	if name, ok := refusedTypes[id]; ok {
		return name
	}
	return fmt.Sprint("type ", id)
}

// checkType returns an error unless an encryption type is AES. what is the part of a token that has the type.
func checkType(what string, id int32) error {
	if _, ok := aesTypes[id]; ok {
		return nil
	}
	advice := "give the broker's principal AES keys, and allow AES in the client's krb5.conf"
	if id == etypeID.RC4_HMAC {
		advice = "in Active Directory, set msDS-SupportedEncryptionTypes of the broker's account to 24 (AES), and write a new keytab"
	}
	return fmt.Errorf("%s has the encryption type %s, and only AES is accepted: %s", what, typeName(id), advice)
}

// checkKey returns an error unless k is an AES key.
func checkKey(what string, k key) error {
	if err := checkType(what, k.KeyType); err != nil {
		return err
	}
	if len(k.KeyValue) != aesTypes[k.KeyType].keyBytes {
		return fmt.Errorf("%s has a wrong length for %s", what, typeName(k.KeyType))
	}
	return nil
}

// confounderBytes is the length of the random block before each plaintext.
const confounderBytes = 16

var errShortCiphertext = errors.New("malformed Kerberos token: a ciphertext is too short")

// decrypt decrypts and verifies a ciphertext. k must have passed checkKey.
func decrypt(ciphertext []byte, k key, usage uint32) ([]byte, error) {
	if len(ciphertext) <= confounderBytes+aesTypes[k.KeyType].checksumBytes { // gokrb5 does not check this
		return nil, errShortCiphertext
	}
	return crypto.DecryptMessage(ciphertext, k, usage)
}

// survive turns a panic of gokrb5 into the error instead. It must be deferred. The panic's value is dropped, because it
// may contain keys.
func survive(err *error, instead error) {
	if recover() != nil {
		*err = instead
	}
}
