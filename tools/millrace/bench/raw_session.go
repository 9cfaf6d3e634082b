package bench

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
)

// callWait bounds a request that prepares a raw run.
const callWait = 30 * time.Second

// session sends the requests that prepare a raw run, one at a time.
type session struct{ conn net.Conn }

// call sends a request and decodes its response into resp.
func (s session) call(ctx context.Context, req kmsg.Request, resp kmsg.Response) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	_ = s.conn.SetDeadline(time.Now().Add(callWait)) // fails only on a closed connection
	defer func() { _ = s.conn.SetDeadline(time.Time{}) }()
	if _, err := s.conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, req, 0)); err != nil {
		return err
	}
	var size uint32
	if err := binary.Read(s.conn, binary.BigEndian, &size); err != nil {
		return err
	}
	if size < 4 || size > rawFetchAnswerMax {
		return fmt.Errorf("a response announces %d bytes", size)
	}
	r := kbin.Reader{Src: make([]byte, size)}
	if _, err := io.ReadFull(s.conn, r.Src); err != nil {
		return err
	}
	r.Int32() // correlation id
	if req.IsFlexible() {
		skipTags(&r)
	}
	resp.SetVersion(req.GetVersion())
	return resp.ReadFrom(r.Src)
}

// authenticate runs a SASL exchange with the broker at address. A lifetime of 0 means that the session does not expire.
func (s session) authenticate(ctx context.Context, mechanism sasl.Mechanism, address string) (lifetime time.Duration, err error) {
	var offered kmsg.SASLHandshakeResponse
	if err := s.call(ctx, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism.Name()}, &offered); err != nil {
		return 0, err
	}
	if err := kerr.ErrorForCode(offered.ErrorCode); err != nil {
		return 0, fmt.Errorf("%w (the broker offers %s)", err, strings.Join(offered.SupportedMechanisms, ", "))
	}
	exchange, message, err := mechanism.Authenticate(ctx, address)
	for done := false; err == nil && (!done || len(message) > 0); {
		var resp kmsg.SASLAuthenticateResponse
		if err := s.call(ctx, &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: message}, &resp); err != nil {
			return 0, err
		}
		lifetime, message = time.Duration(resp.SessionLifetimeMillis)*time.Millisecond, nil
		if err = kerr.ErrorForCode(resp.ErrorCode); err == nil && !done {
			done, message, err = exchange.Challenge(resp.SASLAuthBytes)
		}
	}
	return lifetime, err
}

// initProducer returns the id and epoch of a new idempotent producer. It waits for a broker that has no ids yet.
func (s session) initProducer(ctx context.Context) (id int64, epoch int16, err error) {
	for began := time.Now(); ; time.Sleep(metadataPoll) {
		var resp kmsg.InitProducerIDResponse
		if err := s.call(ctx, &kmsg.InitProducerIDRequest{Version: 1}, &resp); err != nil {
			return 0, 0, err
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); !kerr.IsRetriable(err) || time.Since(began) > callWait {
			return resp.ProducerID, resp.ProducerEpoch, err
		}
	}
}
