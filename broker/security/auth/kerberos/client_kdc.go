package kerberos

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/messages"

	"millrace/internal/dial"
)

const (
	kdcTimeout    = 5 * time.Second // for one message to one KDC, without the look-up of its name
	replyBytesMax = 1 << 20
)

// kdcs sends messages to the KDCs of realms. It is not safe for concurrent use.
type kdcs struct {
	config   *config.Config
	timeout  time.Duration
	answered map[string]route // by realm; it is tried first, so that a dead KDC delays only one message
}

type route struct{ network, address string }

// ask returns the reply of one of a realm's KDCs. The error is a messages.KRBError if that has refused the request.
func (k *kdcs) ask(realm string, request []byte) ([]byte, error) {
	var failures []string
	var tried []route
	for _, routes := range []func() []route{
		func() []route { return []route{k.answered[realm]} },
		func() []route { return k.routes(realm, "tcp") },
		func() []route { return k.routes(realm, "udp") },
	} {
		for _, r := range routes() {
			if r.address == "" || slices.Contains(tried, r) {
				continue
			}
			tried = append(tried, r)
			reply, err := r.exchange(request, k.timeout)
			if refusal, ok := errors.AsType[messages.KRBError](err); err == nil || ok && refusal.ErrorCode != errorcode.KDC_ERR_SVC_UNAVAILABLE {
				k.answered[realm] = r
				return reply, err
			}
			failures = append(failures, err.Error())
		}
	}
	if len(failures) == 0 {
		return nil, fmt.Errorf("no KDC of the realm %s is known: add a kdc line to its entry in [realms] of krb5.conf", realm)
	}
	return nil, fmt.Errorf("no KDC of the realm %s responds: %s", realm, strings.Join(failures, "; "))
}

// routes returns the KDCs that krb5.conf or DNS has for a realm.
func (k *kdcs) routes(realm, network string) (routes []route) {
	_, addresses, _ := k.config.GetKDCs(realm, network == "tcp") // the error only says that there are none
	for i := range len(addresses) {
		routes = append(routes, route{network, addresses[i+1]})
	}
	return routes
}

// exchange sends one message and returns the reply (RFC 4120, section 7.2).
func (r route) exchange(request []byte, timeout time.Duration) (reply []byte, err error) {
	conn, err := dial.Dialer{Timeout: timeout}.DialContext(context.Background(), r.network, r.address)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }() // the result is known by then
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return nil, err
	}
	if r.network == "tcp" {
		reply, err = overStream(conn, request)
	} else {
		reply, err = asDatagram(conn, request)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", r.address, err)
	}
	var refusal messages.KRBError
	if refusal.Unmarshal(reply) == nil {
		return nil, refusal
	}
	return reply, nil
}

func overStream(conn net.Conn, request []byte) ([]byte, error) {
	if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(request))), request...)); err != nil {
		return nil, err
	}
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if size == 0 || size > replyBytesMax {
		return nil, errors.New("the reply is not that of a KDC")
	}
	reply := make([]byte, size)
	_, err := io.ReadFull(conn, reply)
	return reply, err
}

func asDatagram(conn net.Conn, request []byte) ([]byte, error) {
	if _, err := conn.Write(request); err != nil {
		return nil, err
	}
	reply := make([]byte, 64<<10)
	n, err := conn.Read(reply)
	return reply[:n], err
}

// refusedWith reports whether an error is a KDC's refusal with a code.
func refusedWith(err error, code int32) bool {
	refusal, ok := errors.AsType[messages.KRBError](err)
	return ok && refusal.ErrorCode == code
}
