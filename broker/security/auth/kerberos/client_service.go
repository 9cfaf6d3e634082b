package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/iana/patype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// hopsMax limits the realms on the way to a service.
const hopsMax = 10

var errTooManyHops = errors.New("the KDCs refer to each other without an end")

// grants returns the realm for which a ticket is a ticket-granting ticket, or "" if it is for a service.
func (t *heldTicket) grants() string {
	if name := t.ticket.SName.NameString; len(name) == 2 && name[0] == "krbtgt" {
		return name[1]
	}
	return ""
}

// serviceTicket gets a ticket for a service, such as kafka/HOST, from the first of its possible realms that knows it.
func (s *ticketSource) serviceTicket(granting *heldTicket, service string) (*heldTicket, error) {
	_, host, _ := strings.Cut(service, "/")
	var failure error
	var searched []string
	for _, realm := range s.conf.realmsOf(host, granting.realm) {
		t, err := s.crossTo(granting, realm)
		if refusedWith(err, errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN) {
			searched = append(searched, realm+" (which does not trust "+granting.realm+")")
			continue
		}
		if err == nil {
			t, err = s.follow(t, types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, service))
		}
		switch {
		case err == nil:
			return t, nil
		case refusedWith(err, errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN):
			searched = append(searched, realm)
		case realm == granting.realm:
			return nil, err // every other realm is reached through this one
		default:
			failure = cmp.Or(failure, err)
		}
	}
	return nil, cmp.Or(failure, fmt.Errorf("the KDC does not know that service in %s: connect to the host name in the broker's principal, "+
		"check sasl.kerberos.service.name, and name any other realm of the broker in [domain_realm] of krb5.conf", strings.Join(searched, " or ")))
}

// crossTo gets a ticket-granting ticket for a realm. It asks each KDC for the realm closest to the goal that trusts it.
func (s *ticketSource) crossTo(t *heldTicket, goal string) (*heldTicket, error) {
	way := append(s.conf.between(t.realm, goal), goal)
	for range hopsMax {
		at := t.grants()
		if strings.EqualFold(at, goal) {
			return t, nil
		}
		var next *heldTicket
		var err error
		for _, realm := range slices.Backward(way[slices.Index(way, at)+1:]) {
			next, err = s.kdcs.askTGS(t, types.PrincipalName{NameType: nametype.KRB_NT_SRV_INST, NameString: []string{"krbtgt", realm}})
			if !refusedWith(err, errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN) {
				break
			}
		}
		if err != nil {
			return nil, err
		}
		t = next
	}
	return nil, errTooManyHops
}

// follow asks for a ticket, and asks again wherever a KDC refers the client to.
func (s *ticketSource) follow(t *heldTicket, service types.PrincipalName) (_ *heldTicket, err error) {
	for range hopsMax {
		if t, err = s.kdcs.askTGS(t, service); err != nil || t.grants() == "" {
			return t, err
		}
	}
	return nil, errTooManyHops
}

// askTGS presents a ticket-granting ticket to the realm that it is for (RFC 4120, section 3.3).
func (k *kdcs) askTGS(granting *heldTicket, service types.PrincipalName) (*heldTicket, error) {
	request, err := messages.NewTGSReq(granting.client, granting.grants(), k.config, granting.ticket, granting.key, service, false)
	if err == nil {
		err = authenticate(&request, granting)
	}
	if err != nil {
		return nil, err
	}
	b, err := request.Marshal()
	if err == nil {
		b, err = k.ask(granting.grants(), b)
	}
	if err != nil {
		return nil, err
	}
	var reply messages.TGSRep
	if err := reply.Unmarshal(b); err != nil {
		return nil, err
	}
	if err := reply.DecryptEncPart(granting.key); err != nil {
		return nil, err
	}
	if _, err := reply.Verify(k.config, request); err != nil {
		return nil, err
	}
	return &heldTicket{ticket: reply.Ticket, key: reply.DecryptedEncPart.Key, client: granting.client, realm: granting.realm}, nil
}

// authenticate replaces the authenticator of a request. That of gokrb5 has the realm that has issued the ticket instead of the
// client's, which fails from the third realm on.
func authenticate(request *messages.TGSReq, granting *heldTicket) error {
	body, err := request.ReqBody.Marshal()
	if err != nil {
		return err
	}
	cipher, err := crypto.GetEtype(granting.key.KeyType)
	if err != nil {
		return err
	}
	a, err := types.NewAuthenticator(granting.realm, granting.client)
	if err != nil {
		return err
	}
	a.Cksum.CksumType = cipher.GetHashID()
	if a.Cksum.Checksum, err = cipher.GetChecksumHash(granting.key.KeyValue, body, keyusage.TGS_REQ_PA_TGS_REQ_AP_REQ_AUTHENTICATOR_CHKSUM); err != nil {
		return err
	}
	sealed, err := messages.NewAPReq(granting.ticket, granting.key, a)
	if err != nil {
		return err
	}
	value, err := sealed.Marshal()
	request.PAData = types.PADataSequence{{PADataType: patype.PA_TGS_REQ, PADataValue: value}}
	return err
}
