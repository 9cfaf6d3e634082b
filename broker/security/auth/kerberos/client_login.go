package kerberos

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/credentials"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/patype"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

var errStaleKey = errors.New("the keytab does not have the key that the KDC has: write it again")

// login gets a ticket-granting ticket with the keys of a principal (RFC 4120, section 3.1). Like kinit it does not rely on
// their versions, because tools store whichever version the operator has typed.
func (k *kdcs) login(principal string, ring *keyring) (*heldTicket, error) {
	name, realm, _ := strings.Cut(principal, "@")
	owner := credentials.New(name, realm)
	request, err := messages.NewASReqForTGT(realm, k.config, owner.CName())
	if err != nil {
		return nil, err
	}
	request.ReqBody.EType = ring.requestedTypes()
	reply, err := k.askAS(&request)
	if refusal, _ := errors.AsType[messages.KRBError](err); refusal.ErrorCode == errorcode.KDC_ERR_PREAUTH_REQUIRED {
		if err = preauthenticate(&request, refusal, ring); err == nil {
			reply, err = k.askAS(&request)
		}
	}
	if err != nil {
		return nil, err
	}
	sealed := reply.EncPart
	for _, candidate := range ring.candidates(sealed.EType, uint32(sealed.KVNO)) {
		if _, err := decrypt(sealed.Cipher, candidate, keyusage.AS_REP_ENCPART); err != nil {
			continue
		}
		table := keytab.New()
		table.Entries = slices.Grow(table.Entries, 1)[:1] // the type of the entries is not exported
		e := &table.Entries[0]
		e.Principal.Realm, e.Principal.Components, e.Timestamp, e.Key, e.KVNO = realm, owner.CName().NameString, time.Now(), candidate, uint32(sealed.KVNO)
		if _, err := reply.Verify(k.config, owner.WithKeytab(table), request); err != nil {
			return nil, err
		}
		return &heldTicket{ticket: reply.Ticket, key: reply.DecryptedEncPart.Key, client: reply.CName, realm: realm}, nil
	}
	return nil, errStaleKey
}

func (k *kdcs) askAS(request *messages.ASReq) (reply messages.ASRep, err error) {
	b, err := request.Marshal()
	if err == nil {
		b, err = k.ask(request.ReqBody.Realm, b)
	}
	if err == nil {
		err = reply.Unmarshal(b)
	}
	return reply, err
}

// requestedTypes returns the encryption types for a login. The KDC takes the first one that it has a key of, so those of the
// newest version come first.
func (r *keyring) requestedTypes() (ids []int32) {
	for _, k := range r.usable {
		ids = append(ids, k.KeyType)
	}
	var distinct []int32
	for _, id := range append(ids, requestedTypes...) {
		if !slices.Contains(distinct, id) {
			distinct = append(distinct, id)
		}
	}
	return distinct
}

// preauthenticate adds the encrypted time that a KDC has demanded. It tries only the newest key, because each failure counts
// towards locking the account.
func preauthenticate(request *messages.ASReq, demand messages.KRBError, ring *keyring) error {
	var hints types.PADataSequence
	if err := hints.Unmarshal(demand.EData); err != nil {
		return err
	}
	var offered []int32
	for _, hint := range hints {
		if hint.PADataType == patype.PA_ETYPE_INFO2 {
			entries, _ := hint.GetETypeInfo2() // without them any key is tried
			for _, e := range entries {
				offered = append(offered, e.EType)
			}
		}
	}
	i := slices.IndexFunc(ring.usable, func(k versionedKey) bool { return len(offered) == 0 || slices.Contains(offered, k.KeyType) })
	if i < 0 {
		return errStaleKey
	}
	now, err := types.GetPAEncTSEncAsnMarshalled()
	if err != nil {
		return err
	}
	sealed, err := crypto.GetEncryptedData(now, ring.usable[i].key, keyusage.AS_REQ_PA_ENC_TIMESTAMP, 0)
	if err != nil {
		return err
	}
	value, err := sealed.Marshal()
	request.PAData = append(request.PAData, types.PAData{PADataType: patype.PA_ENC_TIMESTAMP, PADataValue: value})
	return err
}
