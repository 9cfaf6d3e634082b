package adminapi

import (
	"encoding/binary"

	"millrace/broker/protocol/errcode"
	"millrace/broker/request"
	"millrace/broker/security/auth"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// storedKeysTag is the tagged field of an upsertion that has a credential as another broker stores it: the iterations in
// four bytes, the stored key and the server key. The salted password, which Kafka's request has, cannot be derived from these.
const storedKeysTag = 0x4d4b

// StoredUpsertion returns the part of AlterUserScramCredentials that sets a user's credential from its keys. It has no
// iterations of its own, so that a broker that does not know the tagged field refuses it.
func StoredUpsertion(user string, c auth.Credential) kmsg.AlterUserSCRAMCredentialsRequestUpsertion {
	u := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
	u.Name, u.Mechanism, u.Salt = user, int8(c.Mechanism), c.Salt
	keys := binary.BigEndian.AppendUint32(nil, uint32(c.Iterations))
	u.UnknownTags.Set(storedKeysTag, append(append(keys, c.StoredKey...), c.ServerKey...))
	return u
}

// credentialOf returns the credential that an upsertion sets. The caller checks the mechanism.
func credentialOf(u *kmsg.AlterUserSCRAMCredentialsRequestUpsertion) (c auth.Credential, err error) {
	var keys []byte
	u.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == storedKeysTag {
			keys = value
		}
	})
	m := auth.Scram(u.Mechanism)
	if !m.Known() {
		return c, nil
	}
	c = auth.Salted{Mechanism: m, Iterations: u.Iterations, Salt: u.Salt, Password: u.SaltedPassword}.Credential()
	if size := len(c.StoredKey); keys != nil {
		if len(keys) != 4+2*size {
			return c, request.Errorf(errcode.UnacceptableCredential, "The keys of %s have %d bytes each", m, size)
		}
		c.Iterations, c.StoredKey, c.ServerKey = int32(binary.BigEndian.Uint32(keys)), keys[4:4+size], keys[4+size:]
	}
	switch {
	case c.Iterations < auth.MinIterations:
		err = request.Errorf(errcode.UnacceptableCredential, "Too few iterations")
	case c.Iterations > auth.MaxIterations:
		err = request.Errorf(errcode.UnacceptableCredential, "Too many iterations")
	}
	return c, err
}
