package clientconfig

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/broker/security/auth"
	"millrace/internal/dial"
)

const dialTimeout = 10 * time.Second

// Options returns the options of a franz-go client for TLS and SASL.
func (s *Settings) Options() []kgo.Opt {
	opts := []kgo.Opt{kgo.Dialer(s.Dial)}
	if s != nil && s.SASL != nil {
		opts = append(opts, kgo.SASL(s.SASL))
	}
	return opts
}

// Dial connects to a broker, over TLS if the settings say so. The deadlines of the connection move on while bytes are transferred.
func (s *Settings) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := dial.Dialer{Timeout: dialTimeout, CloseIfMoved: true}.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if conn = (&patientConn{Conn: conn}); s == nil || s.Store == nil {
		return conn, nil
	}
	host, _, _ := net.SplitHostPort(address) // it has been connected to
	secured := tls.Client(conn, s.Store.Client(host))
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, &handshakeError{address, err}
	}
	return secured, nil
}

// handshakeError is a failed TLS handshake with its cause in words.
type handshakeError struct {
	address string
	err     error
}

func (e *handshakeError) Unwrap() error { return e.err }

func (e *handshakeError) Error() string {
	unknown, isUnknown := errors.AsType[x509.UnknownAuthorityError](e.err)
	named, isNamed := errors.AsType[x509.HostnameError](e.err)
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](e.err)
	_, noRecord := errors.AsType[tls.RecordHeaderError](e.err)
	switch {
	case isUnknown:
		return fmt.Sprintf("the certificate of %s is signed by %q, which ssl.truststore.location does not trust", e.address, unknown.Cert.Issuer)
	case isNamed:
		return fmt.Sprintf("%s presents a certificate for another name (%s): connect to that name, or give the broker a certificate with %s as a subject alternative name", e.address, hostsOf(named.Certificate), named.Host)
	case isInvalid && invalid.Reason == x509.Expired:
		return fmt.Sprintf("the certificate of %s has expired, or is not valid yet: it is valid from %s to %s", e.address, invalid.Cert.NotBefore.Format(time.DateTime), invalid.Cert.NotAfter.Format(time.DateTime))
	case noRecord, CutOff(e.err), errors.Is(e.err, context.DeadlineExceeded):
		return fmt.Sprintf("%s does not use TLS, but security.protocol requires it: try another port, or SASL_PLAINTEXT or PLAINTEXT", e.address)
	default:
		return fmt.Sprintf("TLS with %s: %v", e.address, e.err)
	}
}

// hostsOf lists the names and addresses that a certificate is for.
func hostsOf(c *x509.Certificate) string {
	hosts := slices.Clone(c.DNSNames)
	if len(hosts) == 0 {
		hosts = append(hosts, "CN="+c.Subject.CommonName)
	}
	for _, ip := range c.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return strings.Join(hosts, ", ")
}

// CutOff reports a connection that the other end closed without a word.
func CutOff(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// CredentialsError says why a SASL mechanism could not get its credentials. Explain returns it unchanged.
type CredentialsError struct{ Err error }

func (e *CredentialsError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *CredentialsError) Unwrap() error { return e.Err }

// ErrNoBroker is wrapped by the errors of Explain that have nothing to do with the settings.
var ErrNoBroker = errors.New("no broker responds")

// Explain says why none of the brokers at addresses accepted the client, which failed with err. flag is the one that
// names the file of the settings. It may connect to the addresses, to learn whether they use TLS.
func (s *Settings) Explain(ctx context.Context, addresses []string, flag string, err error) error {
	err = s.cause(ctx, addresses, flag, err)
	if s == nil {
		return err
	}
	return withMistakes(err, s.values)
}

// cause is Explain without the likely mistakes in the file.
func (s *Settings) cause(ctx context.Context, addresses []string, flag string, err error) error {
	at := strings.Join(addresses, ", ")
	if failed, ok := errors.AsType[*CredentialsError](err); ok {
		return failed
	}
	if failed, ok := errors.AsType[*handshakeError](err); ok {
		return failed
	}
	alert, _ := errors.AsType[tls.AlertError](err)
	_, early := errors.AsType[*kgo.ErrFirstReadEOF](err)
	protocol, warning := "PLAINTEXT", ""
	if s != nil {
		protocol, warning = s.Protocol, s.warning
	}
	switch {
	case errors.Is(err, kerr.SaslAuthenticationFailed) && s != nil && s.SASL != nil && s.SASL.Name() == auth.GSSAPI:
		return fmt.Errorf("the broker at %s rejects the Kerberos ticket; the broker log has the reason: %w", at, err)
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return fmt.Errorf("authentication failed at %s: the user name or password is wrong, or the user was deleted: %w%s", at, err, warning)
	case strings.Contains(err.Error(), "unexpected data in oauth response"): // of franz-go: the broker's answer is a status
		return fmt.Errorf("the broker at %s rejects the token; the broker log has the reason", at)
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return fmt.Errorf("the broker at %s does not offer the sasl.mechanism of %s: %w", at, flag, err)
	case errors.Is(err, kerr.IllegalSaslState):
		return fmt.Errorf("the broker at %s does not use SASL on that port: set security.protocol=%s, or use another port: %w", at, strings.TrimPrefix(protocol, "SASL_"), err)
	case alert != 0, strings.Contains(err.Error(), "remote error: tls"):
		return fmt.Errorf("the broker at %s rejects the client's certificate, or requires one: see ssl.keystore.location: %w", at, err)
	case protocol != "SSL" && protocol != "SASL_SSL" && (early || CutOff(err) || strings.Contains(err.Error(), "tls alert")) && speaksTLS(ctx, addresses):
		return fmt.Errorf("the broker at %s uses TLS, but this client does not: pass %s FILE with security.protocol=SASL_SSL and credentials, or with SSL if the broker needs no SASL", at, flag)
	case (early || CutOff(err)) && s != nil && s.SASL != nil && s.SASL.Name() == auth.OAuthBearer:
		return fmt.Errorf("the broker at %s closes the connection before it has validated the token: it may lack the issuer's keys, or the token is too large; the broker log has the reason: %w", at, err)
	case (early || CutOff(err)) && s != nil && s.SASL != nil:
		return fmt.Errorf("the broker at %s closes the connection during authentication: is the password right, and is sasl.mechanism enabled there? %w%s", at, err, warning)
	case early || CutOff(err):
		return fmt.Errorf("the broker at %s closes the connection. If it requires authentication, pass %s FILE with security.protocol=%s and credentials: %w", at, flag, "SASL_"+strings.TrimPrefix(protocol, "SASL_"), err)
	default:
		return fmt.Errorf("%w at %s: %w", ErrNoBroker, at, err)
	}
}

// speaksTLS looks whether one of the addresses does. Nothing is sent over the connection, so that it does not matter who answers.
func speaksTLS(ctx context.Context, addresses []string) bool {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout/5)
	defer cancel()
	for _, address := range addresses {
		conn, err := dial.Dialer{}.DialContext(ctx, "tcp", address)
		if err != nil {
			continue
		}
		err = tls.Client(conn, &tls.Config{InsecureSkipVerify: true}).HandshakeContext(ctx)
		_ = conn.Close()
		if err == nil || strings.Contains(err.Error(), "remote error: tls") {
			return true
		}
	}
	return false
}
