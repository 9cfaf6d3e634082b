package certwatch

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"millrace/broker/cluster/membership"
	"millrace/broker/security/certs"
)

const (
	// Interval is the time between two checks of the files.
	Interval = time.Minute
	// remindEvery is the time between two log lines about a certificate that expires soon, or has expired.
	remindEvery = 24 * time.Hour
)

// Watcher watches the certificates of one broker. Only one goroutine may call Run, Refresh and Announce.
type Watcher struct {
	log     *slog.Logger
	cluster *membership.ClusterOptions // nil if the broker is standalone

	mu     sync.Mutex              // guards stores
	stores map[string]*certs.Store // by listener name

	announced map[membership.Certificate]time.Time // time of the last line about each certificate
	refused   string                               // why the cluster port's files cannot be used; "" if they can
}

// New returns a Watcher of the cluster port's certificates, if there are any. Add adds those of the listeners.
func New(log *slog.Logger, cluster *membership.ClusterOptions) *Watcher {
	return &Watcher{log: log, cluster: cluster, stores: map[string]*certs.Store{}}
}

// Add watches the certificates of a listener.
func (w *Watcher) Add(listener string, s *certs.Store) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stores[listener] = s
}

// Store returns the certificates of a listener, or nil.
func (w *Watcher) Store(listener string) *certs.Store { return w.listeners()[listener] }

func (w *Watcher) listeners() map[string]*certs.Store {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.stores)
}

// Run reloads changed certificate files and announces their expiry, until ctx ends.
func (w *Watcher) Run(ctx context.Context, now func() time.Time) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(w.Announce(now())):
			w.Refresh()
		}
	}
}

// Dates returns when the certificates of the listeners and of the cluster port expire, and what is wrong with the latter.
func (w *Watcher) Dates() (all []membership.Certificate) {
	add := func(listener string, ca bool, expires time.Time) {
		if !expires.IsZero() {
			all = append(all, membership.Certificate{Listener: listener, CA: ca, Expires: expires})
		}
	}
	stores := w.listeners()
	for _, name := range slices.Sorted(maps.Keys(stores)) {
		add(name, false, stores[name].Expiry())
		add(name, true, stores[name].TrustExpiry())
	}
	if c := w.cluster; c != nil && c.TLS != nil {
		faults, e := w.clusterFaults(), c.TLS.Expiry()
		all = append(all, membership.Certificate{Listener: membership.ClusterPort, Expires: e.Node, Faults: faults})
		add(membership.ClusterPort, true, e.CA)
	}
	return all
}

// clusterFaults loads changed files of the cluster port, and returns what is wrong with them.
func (w *Watcher) clusterFaults() (f membership.CertificateFaults) {
	if c := w.cluster; c != nil && c.TLS != nil {
		if err := c.TLS.Refresh(); err != nil {
			f.Refused = err.Error()
		}
		if err := c.TLS.ServerOnly(); err != nil {
			f.ServerOnly = err.Error()
		}
	}
	return f
}

// refreshClusterCertificates logs once that new files of the cluster port cannot be used.
func (w *Watcher) refreshClusterCertificates() {
	reason := w.clusterFaults().Refused
	if reason != "" && reason != w.refused {
		w.log.Warn("cannot use the new certificate or its key: the old certificate remains in use", "listener", membership.ClusterPort, "reason", reason)
	}
	w.refused = reason
}

// Announce logs each certificate that expires soon or has expired: when it is first seen so, when it expires, and once
// a day. It returns the time until the next call is due.
func (w *Watcher) Announce(now time.Time) (next time.Duration) {
	next = Interval
	announced := map[membership.Certificate]time.Time{}
	for _, c := range w.Dates() {
		c.Faults = membership.CertificateFaults{} // a refused renewal leaves it the same certificate
		left, last := c.Expires.Sub(now), w.announced[c]
		if left > 0 {
			next = min(next, left)
		}
		what := "a certificate"
		if c.CA {
			what = "a CA certificate"
		}
		attrs := []any{"listener", c.Listener, "expires", c.Expires.UTC().Format(time.RFC3339)}
		const advice = ": replace it in the same file, which is reloaded within a minute"
		switch due := now.Sub(last) >= remindEvery; {
		case left <= 0 && (due || last.Before(c.Expires)):
			w.log.Error(what+" has expired, and new connections fail"+advice, attrs...)
			last = now
		case left < membership.ExpiryWarning && due:
			w.log.Warn(what+" expires soon, and new connections will then fail"+advice, append(attrs, "days_left", int(left.Hours())/24)...)
			last = now
		}
		announced[c] = last
	}
	w.announced = announced
	return next
}

// Refresh reloads the files of the listeners and of the cluster port that have changed.
func (w *Watcher) Refresh() {
	w.refreshClusterCertificates()
	_ = w.Reload() // which logs each failure once
}

// Reload reloads the files of the listeners that have changed, and returns an error while one of them cannot be used. Any
// goroutine may call it.
func (w *Watcher) Reload() error {
	var errs []error
	stores := w.listeners()
	for _, name := range slices.Sorted(maps.Keys(stores)) {
		s := stores[name]
		changed, err := s.Refresh()
		if err != nil {
			w.log.Warn("cannot use the new certificate or its key: the old certificate remains in use", "listener", name, "reason", err)
		} else if changed {
			w.log.Info("certificates reloaded", "listener", name, "until", s.Expiry().Format(time.DateOnly))
			for _, text := range s.Warnings() {
				w.log.Warn(text, "listener", name)
			}
		}
		if err := s.Failure(); err != nil {
			errs = append(errs, fmt.Errorf("listener %s: %w", name, err))
		}
	}
	return errors.Join(errs...)
}
