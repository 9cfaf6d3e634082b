package listener

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"millrace/broker/config"
	"millrace/broker/request/audit"
	"millrace/broker/security/auth"
	"millrace/broker/security/certs"
	"millrace/netpoll"
)

// openCertificates opens the certificate, key and trusted CAs of a listener with TLS. It also returns warnings for the
// log. An error has the name of the setting as the settings file has it.
func openCertificates(conf *config.Broker, l config.Listener) (*certs.Store, []string, error) {
	scope := conf.ForListener(l.Name)
	var warnings []string
	o, err := certs.FromSettings(func(setting string) (string, bool) {
		if setting == "ssl.client.auth" && l.Protocol == config.SASLSSL && !scope.Own(setting) {
			if scope.Text(setting) != "none" {
				warnings = append(warnings, fmt.Sprintf("ssl.client.auth has no effect on %s, whose clients authenticate with SASL; use listener.name.*.ssl.client.auth", l.Name))
			}
			return "", false
		}
		text := scope.Reveal(setting)
		return text, text != ""
	})
	if err == nil && o.Keys.File == "" && o.Keys.PEM == "" {
		return nil, nil, &config.Invalid{
			Name: "listeners", Reason: fmt.Sprintf("listeners: %s has %s: set ssl.keystore.location to its certificate and private key", l.Name, l.Protocol),
		}
	}
	var s *certs.Store
	if err == nil {
		s, err = certs.Open(o)
	}
	if bad, ok := errors.AsType[*certs.SettingError](err); ok {
		name, _ := scope.Given(bad.Setting)
		return nil, nil, &config.Invalid{Name: name, Reason: fmt.Sprintf("%s: %v", name, bad.Err)}
	}
	if err != nil {
		return nil, nil, err
	}
	return s, append(warnings, s.Warnings()...), nil
}

// CertificateExpiry opens the certificates of the listeners with TLS, as a start would. It returns for each listener when
// the first of them expires.
func CertificateExpiry(conf *config.Broker, listeners []config.Listener) (map[string]time.Time, error) {
	ends := map[string]time.Time{}
	for _, l := range listeners {
		if !l.Protocol.TLS() {
			continue
		}
		s, _, err := openCertificates(conf, l)
		if err != nil {
			return nil, err
		}
		ends[l.Name] = s.Expiry()
	}
	return ends, nil
}

// listenOptions returns netpoll's options for a listener. Several addresses of one listener name share a certificate
// store.
func (s *Set) listenOptions(l config.Listener) (netpoll.ListenOptions, error) {
	o := netpoll.ListenOptions{Login: l.Protocol.SASL(), Limited: func(r netpoll.Refusal) { s.refused(l.Name, r) }}
	if !l.Protocol.TLS() {
		return o, nil
	}
	store := s.o.Certificates.Store(l.Name)
	if store == nil {
		var warnings []string
		var err error
		if store, warnings, err = openCertificates(s.o.Config, l); err != nil {
			return o, err
		}
		for _, w := range warnings {
			s.o.Logger.Warn(w, "listener", l.Name)
		}
		s.o.Certificates.Add(l.Name, store)
	}
	o.TLS = store.Server
	o.Refused = func(client netip.AddrPort, err error) { s.handshakeFailed(l.Name, client, store.Explain(err)) }
	return o, nil
}

// handshakeFailed logs why a TLS handshake failed, because the client gets little information.
func (s *Set) handshakeFailed(listener string, client netip.AddrPort, err error) {
	if errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) || errors.Is(err, io.ErrUnexpectedEOF) {
		return // the client closed the connection, as health checks do
	}
	if errors.Is(err, netpoll.ErrLeftWaiting) {
		if s.impatient.Allow(s.o.Now()) {
			s.o.Logger.Warn("clients give up while they wait for their TLS handshakes: more connect at once than the broker can serve in time", "listener", listener, "host", "/"+client.Addr().String())
		}
		return
	}
	text := "client disconnected: TLS handshake failed"
	if _, plain := errors.AsType[tls.RecordHeaderError](err); plain {
		text = "client disconnected: this listener requires TLS; set the client's security.protocol to SSL or SASL_SSL"
	}
	reason, _, _ := strings.Cut(err.Error(), ": current time") // of an expired certificate
	host := client.Addr().Unmap().String()
	s.WarnOfStranger(reason, text, listener, host, reason)
	s.trail.AuthenticationFailed(audit.Actor{Principal: auth.Anonymous.String(), Address: host, Listener: listener}, audit.Certificate, reason)
}

// WarnOfStranger logs a client that does not fit its listener. Each cause is logged once a minute for each host.
func (s *Set) WarnOfStranger(cause, text, listener, host string, reason any) {
	if s.strangers.Allow(s.o.Now(), cause+text+listener+host) {
		s.o.Logger.Warn(text, "listener", listener, "host", "/"+host, "reason", reason)
	}
}
