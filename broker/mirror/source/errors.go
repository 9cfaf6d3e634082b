package source

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/config/clientconfig"
	"millrace/internal/dial"
)

// Errors of this package wrap one of these, or errors.ErrUnsupported, if the operator can remove the cause.
var (
	ErrUnreachable = errors.New("the source is unreachable")
	ErrLogin       = errors.New("TLS or authentication at the source has failed")
	ErrDenied      = errors.New("the source's ACLs deny the request")
)

var errNoAddress = errors.New("--from is empty: write host:port of a broker of the source")

// configFlag names the file that a login was made of.
const configFlag = "--from-config"

// failure is an error in the operator's words.
type failure struct {
	text        string
	kind, cause error
}

func (f *failure) Error() string   { return f.text }
func (f *failure) Unwrap() []error { return []error{f.kind, f.cause} }

// Unreachable is for link.Unreachable.
func (f *failure) Unreachable() bool { return f.kind == ErrUnreachable }

func tooOld(addresses []string, newest int16) error {
	text := fmt.Sprintf("the source at %s offers Fetch up to version %d, and a mirror needs version %d, as of Kafka 2.3: upgrade it first, or copy with MirrorMaker 2",
		strings.Join(addresses, ", "), newest, fetchOldest)
	return &failure{text, errors.ErrUnsupported, kerr.UnsupportedVersion}
}

// Refused returns the error of a code in a response; nil for none. operation and resource are what an ACL would have to
// allow, such as "Read" and "topic orders".
func Refused(code int16, operation, resource string) error {
	switch err := kerr.ErrorForCode(code); err {
	case nil:
		return nil
	case kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.TransactionalIDAuthorizationFailed:
		return &failure{fmt.Sprintf("the source denies %s on %s: allow it there for the user of %s", operation, resource, configFlag), ErrDenied, err}
	default:
		return fmt.Errorf("%s at the source: %w", resource, err)
	}
}

// explain returns err, which the brokers at the addresses have caused, with its cause and the next step.
func (c *Client) explain(ctx context.Context, req kmsg.Request, addresses []string, err error) error {
	if err == nil {
		c.responded.Store(true)
		return nil
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, kgo.ErrClientClosed) {
		return err
	}
	if _, ok := errors.AsType[*clientconfig.CredentialsError](err); ok {
		return &failure{"the mirror gets no credentials for the source: " + err.Error(), ErrLogin, err}
	}
	at := strings.Join(addresses, ", ")
	if strings.Contains(err.Error(), "broker is too old") { // franz-go has no error values for versions
		return &failure{fmt.Sprintf("the source at %s does not support %s", at, kmsg.NameForKey(req.Key())), errors.ErrUnsupported, err}
	}
	if c.refusesLogin(ctx, addresses[0], err) {
		if explained := c.settings.Explain(ctx, addresses, configFlag, err); !errors.Is(explained, clientconfig.ErrNoBroker) {
			return &failure{explained.Error(), ErrLogin, err}
		}
	}
	if _, isCode := errors.AsType[*kerr.Error](err); isCode {
		return fmt.Errorf("the source refuses %s: %w", kmsg.NameForKey(req.Key()), err)
	}
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Addr != nil {
		at = failed.Addr.String()
	}
	return &failure{fmt.Sprintf("the source does not respond at %s (%v): check that it runs, and that this broker can reach --from and the source's advertised.listeners", at, err), ErrUnreachable, err}
}

// refusesLogin reports whether err may come from TLS or SASL. A broker that refuses a client may just close the
// connection, as one that dies does. Only the former still accepts connections, and it does so again.
func (c *Client) refusesLogin(ctx context.Context, address string, err error) bool {
	if !clientconfig.CutOff(err) {
		return !errors.Is(err, context.DeadlineExceeded)
	}
	if c.responded.Swap(false) {
		return false
	}
	conn, dialErr := dial.Dialer{Timeout: retryTimeout}.DialContext(ctx, "tcp", address)
	return dialErr == nil && conn.Close() == nil
}
