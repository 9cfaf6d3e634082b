package kerberos

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
	"github.com/twmb/franz-go/pkg/sasl"

	"millrace/broker/security/auth"
)

// ticketReuse is how long a Client uses a ticket for further connections. It is below maxSkew, for which brokers accept
// a ticket that has expired.
const ticketReuse = time.Minute

// Client is the mechanism GSSAPI for franz-go. Any goroutine may use it.
type Client struct {
	service string
	source  *ticketSource

	mu      sync.Mutex             // held while the KDC is asked, so that parallel connections share the ticket
	tickets map[string]*heldTicket // by the broker's principal without its realm
}

// heldTicket is a ticket, with what the client needs to present it.
type heldTicket struct {
	ticket  messages.Ticket
	key     key
	client  types.PrincipalName
	realm   string // the client's
	fetched time.Time
}

// NewClient returns a client with the options of a Krb5LoginModule: principal, keyTab, useTicketCache and ticketCache.
// service is the first component of the brokers' principals. configFile is the krb5.conf, or "" for the system's.
// NewClient checks the keytab or the ticket cache, and does not contact the KDC.
func NewClient(options map[string]string, service, configFile string) (*Client, error) {
	conf, err := readProfile(configFile)
	if err != nil {
		return nil, err
	}
	source, err := newTicketSource(options, conf)
	if err != nil {
		return nil, err
	}
	return &Client{service: service, source: source, tickets: map[string]*heldTicket{}}, nil
}

// Name implements sasl.Mechanism.
func (*Client) Name() string { return auth.GSSAPI }

// Authenticate implements sasl.Mechanism. Its error says why the client gets no ticket.
func (c *Client) Authenticate(ctx context.Context, address string) (sasl.Session, []byte, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, nil, err
	}
	var t *heldTicket
	done := make(chan error, 1)
	go func() { // it outlives the call, so that the next connection finds the ticket that a slow KDC has sent
		var err error
		t, err = c.ticket(ctx, c.service+"/"+strings.ToLower(strings.TrimSuffix(host, ".")))
		done <- err
	}()
	select {
	case <-ctx.Done():
		return nil, nil, fmt.Errorf("no response from the KDC: %w", ctx.Err())
	case err := <-done:
		if err != nil {
			return nil, nil, err
		}
		return t.present()
	}
}

func (c *Client) ticket(ctx context.Context, service string) (*heldTicket, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.tickets[service]; t != nil && time.Since(t.fetched) < ticketReuse {
		return t, nil
	}
	if err := ctx.Err(); err != nil { // otherwise the attempts of callers that have left would queue up behind a silent KDC
		return nil, fmt.Errorf("no response from the KDC: %w", err)
	}
	t, err := c.source.fetch(service)
	if err == nil {
		c.tickets[service] = t
	}
	return t, err
}

// present returns the first token of an exchange. It asks for no AP-REP: the broker's wrap token proves as much, because
// the subkey is new.
func (t *heldTicket) present() (sasl.Session, []byte, error) {
	a, err := types.NewAuthenticator(t.realm, t.client)
	if err != nil {
		return nil, nil, err
	}
	a.SubKey = key{KeyType: t.key.KeyType, KeyValue: make([]byte, len(t.key.KeyValue))}
	_, _ = rand.Read(a.SubKey.KeyValue) // it never fails
	a.Cksum = gssChecksum(flagIntegrity)
	request, err := messages.NewAPReq(t.ticket, t.key, a)
	if err != nil {
		return nil, nil, err
	}
	message, err := request.Marshal()
	if err != nil {
		return nil, nil, err
	}
	token, err := frame(apRequest, message)
	return &clientSession{a.SubKey, uint32(a.SeqNumber)}, token, err
}

// gssChecksum returns the checksum of an authenticator with the flags of a context, and without channel bindings.
func gssChecksum(flags uint32) types.Checksum {
	sum := make([]byte, gssChecksumBytes)
	binary.LittleEndian.PutUint32(sum, gssBindingsBytes)
	binary.LittleEndian.PutUint32(sum[gssFlagsAt:], flags)
	return types.Checksum{CksumType: gssChecksumType, Checksum: sum}
}

// clientSession is the client's side of an exchange after its first token.
type clientSession struct {
	key      key
	sequence uint32
}

// Challenge implements sasl.Session.
func (s *clientSession) Challenge(token []byte) (done bool, answer []byte, err error) {
	layers, err := byAcceptor.unwrap(token, s.key)
	if err != nil {
		return false, nil, fmt.Errorf("the broker has not proved that it has the key of its principal: %w", err)
	}
	if len(layers) != layersBytes || layers[0]&noLayer == 0 {
		return false, nil, errors.New("the broker demands a security layer of GSSAPI")
	}
	answer, err = byInitiator.wrap([]byte{noLayer, 0, 0, 0}, s.key, s.sequence)
	return true, answer, err
}
