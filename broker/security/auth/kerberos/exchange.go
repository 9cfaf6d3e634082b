package kerberos

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/messages"

	"millrace/broker/security/auth"
)

// offer is the payload of the broker's wrap token: no security layer, and Kafka's buffer size of 64 KiB.
var offer = []byte{noLayer, 1, 0, 0}

// exchange is the broker's side of one authentication. Its steps never run at the same time.
type exchange struct {
	acceptor *Acceptor

	// These are set once the ticket has been accepted.
	principal, user string
	key             key
	withheld        []byte // the wrap token with the offer, until the client has acknowledged the AP-REP
}

// Next implements auth.Exchange.
func (x *exchange) Next(message []byte) auth.Step {
	if token := x.withheld; token != nil {
		if x.withheld = nil; len(message) > 0 {
			return x.failed(errors.New("the client has answered the AP-REP with data"))
		}
		return auth.Step{Message: token}
	}
	step, message := x.finish, bytes.Clone(message)
	if x.user == "" {
		step = x.begin
	}
	return auth.Step{Later: func(context.Context) auth.Step { return step(message) }}
}

// begin handles the AP-REQ.
func (x *exchange) begin(token []byte) auth.Step {
	r, user, err := x.acceptor.accept(token)
	if err != nil {
		_, retry := errors.AsType[temporary](err)
		return auth.Step{Err: err, Retry: retry}
	}
	x.principal, x.user, x.key = r.client(), user, r.contextKey()
	// Without an AP-REP both sides begin with the client's sequence number.
	sequence := uint32(r.authenticator.SeqNumber)
	if r.mutual() {
		sequence = 1 + rand.Uint32N(1<<30) // some implementations read it as a signed number
	}
	answer, err := byAcceptor.wrap(offer, x.key, sequence)
	if err == nil && r.mutual() {
		x.withheld = answer
		answer, err = r.reply(sequence)
	}
	if err != nil {
		return x.failed(err)
	}
	return auth.Step{Message: answer}
}

// finish handles the client's choice of a security layer. Like Kafka it ignores the buffer size and the name after it.
func (x *exchange) finish(token []byte) auth.Step {
	choice, err := byInitiator.unwrap(token, x.key)
	switch {
	case err != nil:
		return x.failed(err)
	case len(choice) < layersBytes || choice[0]&noLayer == 0:
		return x.failed(errors.New("the client asks for a security layer of GSSAPI, which Kafka's protocol does not have: use SASL_SSL"))
	}
	return auth.Step{Client: &auth.Client{Name: x.user}}
}

func (x *exchange) failed(reason error) auth.Step {
	return auth.Step{Err: &auth.LoginError{Name: x.principal, Reason: reason}}
}

// reply returns the token with the AP-REP, which proves to the client that the broker could read its ticket.
func (r *request) reply(sequence uint32) ([]byte, error) {
	part, err := asn1.Marshal(messages.EncAPRepPart{CTime: r.authenticator.CTime.UTC(), Cusec: r.authenticator.Cusec, SequenceNumber: int64(sequence)})
	if err != nil {
		return nil, err
	}
	sealed, err := crypto.GetEncryptedData(asn1tools.AddASNAppTag(part, asnAppTag.EncAPRepPart), r.ticket.Key, keyusage.AP_REP_ENCPART, 0)
	if err != nil {
		return nil, err
	}
	message, err := asn1.Marshal(messages.APRep{PVNO: iana.PVNO, MsgType: msgtype.KRB_AP_REP, EncPart: sealed})
	if err != nil {
		return nil, err
	}
	return frame(apReply, asn1tools.AddASNAppTag(message, asnAppTag.APREP))
}
