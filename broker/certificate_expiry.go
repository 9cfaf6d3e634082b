package broker

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"millrace/broker/membership"
)

const (
	renewEvery = time.Minute
	// remindEvery is the time between two log lines about a certificate that expires soon, or has expired.
	remindEvery = 24 * time.Hour
)

// certificateDates returns when the certificates of the listeners and of the cluster port expire.
func (b *Broker) certificateDates() (all []membership.Certificate) {
	add := func(listener string, ca bool, expires time.Time) {
		if !expires.IsZero() {
			all = append(all, membership.Certificate{Listener: listener, CA: ca, Expires: expires})
		}
	}
	if b.applied.get() > 0 { // other nodes may ask before bind has opened the stores
		for _, name := range slices.Sorted(maps.Keys(b.certificates)) {
			add(name, false, b.certificates[name].Expiry())
			add(name, true, b.certificates[name].TrustExpiry())
		}
	}
	if c := b.opts.Cluster; c != nil && c.TLS != nil {
		e := c.TLS.Expiry()
		add(membership.ClusterPort, false, e.Node)
		add(membership.ClusterPort, true, e.CA)
	}
	return all
}

// certificateWatch is what watchCertificates has logged.
type certificateWatch struct {
	announced map[membership.Certificate]time.Time // time of the last line about each certificate
	refused   string                               // why the cluster port's files cannot be used; "" if they can
}

// watchCertificates reloads changed certificate files and announces their expiry, until ctx ends.
func (b *Broker) watchCertificates(ctx context.Context) {
	var w certificateWatch
	for pause(ctx, b.announceExpiry(&w, b.now())) == nil {
		b.refreshCertificates()
		b.refreshClusterCertificates(&w)
	}
}

// refreshClusterCertificates logs once that new files of the cluster port cannot be used.
func (b *Broker) refreshClusterCertificates(w *certificateWatch) {
	c := b.opts.Cluster
	if c == nil || c.TLS == nil {
		return
	}
	reason := ""
	if err := c.TLS.Refresh(); err != nil {
		reason = err.Error()
	}
	if reason != "" && reason != w.refused {
		b.log.Warn("the new certificate or its key cannot be used: the old one stays in force", "listener", membership.ClusterPort, "reason", reason)
	}
	w.refused = reason
}

// announceExpiry logs each certificate that expires soon or has expired: when it is first seen so, when it expires, and once
// a day. It returns the time until the next call is due.
func (b *Broker) announceExpiry(w *certificateWatch, now time.Time) (next time.Duration) {
	next = renewEvery
	announced := map[membership.Certificate]time.Time{}
	for _, c := range b.certificateDates() {
		left, last := c.Expires.Sub(now), w.announced[c]
		if left > 0 {
			next = min(next, left)
		}
		what := "a certificate"
		if c.CA {
			what = "a CA certificate"
		}
		attrs := []any{"listener", c.Listener, "expires", c.Expires.UTC().Format(time.RFC3339)}
		const advice = ": a new one in the same file is taken over within a minute"
		switch due := now.Sub(last) >= remindEvery; {
		case left <= 0 && (due || last.Before(c.Expires)):
			b.log.Error(what+" has expired, and new connections fail"+advice, attrs...)
			last = now
		case left < membership.ExpiryWarning && due:
			b.log.Warn(what+" ends soon, and new connections fail then"+advice, append(attrs, "days_left", int(left.Hours())/24)...)
			last = now
		}
		announced[c] = last
	}
	w.announced = announced
	return next
}

// writeCertificateMetrics writes how long the certificates remain valid.
func (b *Broker) writeCertificateMetrics(w io.Writer) {
	const name = "certificate_expiry_seconds"
	writeType(w, name)
	for _, c := range b.certificateDates() {
		ca := ""
		if c.CA {
			ca = `,ca="true"`
		}
		fmt.Fprintf(w, "millrace_%s{listener=%q%s} %d\n", name, c.Listener, ca, int64(c.Expires.Sub(b.now()).Seconds()))
	}
}
