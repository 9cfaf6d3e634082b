package jwks

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"millrace/broker/security/auth"
	"millrace/internal/dial"

	"github.com/go-jose/go-jose/v4"
)

// Options of a Set.
type Options struct {
	URL     string        // https, or file for keys that someone copies there
	Refresh time.Duration // between two requests
	// Retry is the pause after a failed request. It doubles with each further failure, up to RetryMax.
	Retry, RetryMax time.Duration
	TLS             *tls.Config // nil: the system's CAs
	Now             func() time.Time
	Logger          *slog.Logger
}

const (
	maxBytes = 1 << 20
	// requestTimeout limits a request of Run. loginTimeout limits how long a login waits for keys, because its client has
	// ten seconds in all.
	requestTimeout = 40 * time.Second
	loginTimeout   = 5 * time.Second
	// unknownPause is the shortest time between requests that are caused by tokens with an unknown key id, because anyone
	// can send such tokens.
	unknownPause = time.Minute
)

// Set has the keys from one address. It may be used by any goroutine.
type Set struct {
	o      Options
	client *http.Client
	file   string // or else
	shown  string // the address for messages, without credentials and query
	state  atomic.Pointer[state]

	reading atomic.Bool // a read of the file has not ended

	turn  chan struct{} // lock with one slot, held during a request; guards tried, told and stores to state
	tried time.Time
	told  []leftOut // the keys that the last response left out, which the log has
}

// state is what a Set knows at one time. It is immutable.
type state struct {
	keySet        // of the last response that had a usable key
	failure error // why the last attempt failed; nil if it succeeded
}

// New returns an empty set.
func New(o Options) (*Set, error) {
	u, err := url.Parse(o.URL)
	if err != nil || (u.Scheme != "https" || u.Host == "") && (u.Scheme != "file" || u.Path == "") {
		return nil, errors.New("it is not a valid https address, nor file:///PATH") // it may contain a password
	}
	s := &Set{o: o, turn: make(chan struct{}, 1), shown: u.Scheme + "://" + u.Host + u.Path}
	if u.Scheme == "file" {
		s.file = u.Path
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	// Requests are rare, so each gets a connection of its own. With HTTP/2 a dead one would be used again after every timeout.
	transport.TLSClientConfig, transport.DisableKeepAlives = o.TLS, true
	transport.DialContext = dial.Dialer{Timeout: requestTimeout}.DialContext
	s.client = &http.Client{Transport: transport, Timeout: requestTimeout, CheckRedirect: func(*http.Request, []*http.Request) error {
		return errors.New("redirects are not followed: configure the final address")
	}}
	s.state.Store(&state{failure: errors.New("no response yet")})
	return s, nil
}

// Run loads the keys at once, and repeatedly after that, until ctx ends.
func (s *Set) Run(ctx context.Context) {
	wait := s.o.Retry
	for ctx.Err() == nil {
		pause := s.o.Refresh
		if err := s.refresh(ctx, 0); err == nil {
			wait = s.o.Retry
		} else {
			if ctx.Err() == nil {
				s.o.Logger.Warn("cannot read the OAUTHBEARER issuer's keys (JWKS): clients whose tokens have an unknown key are disconnected", "url", s.shown, "error", err)
			}
			pause, wait = wait, min(2*wait, s.o.RetryMax)
		}
		select {
		case <-ctx.Done():
		case <-time.After(max(pause, time.Second)): // pauses between requests are real time
		}
	}
}

// Missing returns why the set has no keys yet, or nil if it has some. Keys that were read once stay through later
// failures. Missing does not block.
func (s *Set) Missing() error {
	if st := s.state.Load(); len(st.keys) == 0 {
		return s.unavailable(st.failure)
	}
	return nil
}

func (s *Set) unavailable(reason error) error {
	return fmt.Errorf("%w from %s: %w", auth.ErrNoKeys, s.shown, reason)
}

// Keys returns the keys with an id, or all if the id is empty. For an unknown id it loads the keys again, at most once a
// minute. The error wraps auth.ErrNoKeys if the last attempt has failed, because the issuer may have such a key.
func (s *Set) Keys(ctx context.Context, id string) ([]jose.JSONWebKey, error) {
	if found := s.state.Load().find(id); len(found) > 0 {
		return found, nil
	}
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	if err := s.refresh(ctx, unknownPause); err != nil {
		return nil, s.unavailable(err)
	}
	st := s.state.Load()
	if found := st.find(id); len(found) > 0 {
		return found, nil
	}
	if i := slices.IndexFunc(st.leftOut, func(k leftOut) bool { return k.id == id }); i >= 0 {
		return nil, fmt.Errorf("the issuer's key %.100q cannot be used: %w", id, st.leftOut[i].reason)
	}
	return nil, fmt.Errorf("the issuer has no key with the id %.100q", id)
}

func (s *keySet) find(id string) (found []jose.JSONWebKey) {
	for _, k := range s.keys {
		if id == "" || k.KeyID == id {
			found = append(found, k)
		}
	}
	return found
}

// refresh loads the keys unless the last attempt was less than pause ago, and returns the error of the last attempt. It
// waits for a request in progress.
func (s *Set) refresh(ctx context.Context, pause time.Duration) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	old, now := s.state.Load(), s.o.Now()
	if !s.tried.IsZero() && now.Sub(s.tried) < pause {
		return old.failure
	}
	s.tried = now
	set, err := s.load(ctx)
	if err != nil {
		set = old.keySet
	}
	s.state.Store(&state{set, err})
	return err
}

// load reads the keys, and logs those that are newly left out. The caller holds turn.
func (s *Set) load(ctx context.Context) (keySet, error) {
	body, err := s.fetch(ctx)
	if err != nil {
		return keySet{}, err
	}
	set, err := parse(body)
	if err != nil {
		return keySet{}, err
	}
	for _, k := range set.leftOut {
		if slices.ContainsFunc(s.told, func(old leftOut) bool { return old.id == k.id }) {
			continue
		}
		level := slog.LevelWarn
		if errors.Is(k.reason, errEncryptionKey) {
			level = slog.LevelInfo
		}
		s.o.Logger.Log(ctx, level, "ignoring a key of the token issuer", "url", s.shown, "key", fmt.Sprintf("%.100s", k.id), "reason", k.reason)
	}
	s.told = set.leftOut
	if len(set.keys) == 0 {
		return keySet{}, errors.New("no key for signatures")
	}
	return set, nil
}

// fetch returns the content of the file, or the body of the issuer's response.
func (s *Set) fetch(ctx context.Context) ([]byte, error) {
	if s.file != "" {
		return s.readFile(ctx)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.o.URL, nil)
	if err != nil {
		return nil, err
	}
	resp, err := s.client.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err // without the URL, whose query may be secret
	}
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
		err = fmt.Errorf("%w: name its file in SSL_CERT_FILE, or with ssl.truststore.type and ssl.truststore.location in sasl.jaas.config", err)
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("status %s", resp.Status)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBytes+1))
	if err != nil {
		return nil, err
	}
	if len(body) > maxBytes {
		return nil, fmt.Errorf("more than %d bytes", maxBytes)
	}
	return body, nil
}

// readFile reads the file within the time of a request, because it may be on a network filesystem that hangs.
func (s *Set) readFile(ctx context.Context) ([]byte, error) {
	if s.reading.Swap(true) {
		return nil, errors.New("an earlier read of the file has not ended")
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var body []byte
	done := make(chan error, 1)
	go func() {
		var err error
		body, err = os.ReadFile(s.file)
		s.reading.Store(false)
		done <- err
	}()
	select {
	case err := <-done:
		return body, err
	case <-ctx.Done():
		return nil, fmt.Errorf("the read of the file does not end: %w", ctx.Err())
	}
}
