package transport

import (
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// usages are the extended key usages of a root CA, an intermediate CA and a node's certificate.
type usages [3][]x509.ExtKeyUsage

var (
	asServer = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	asClient = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	asBoth   = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
)

func (u usages) files(t *testing.T) TLSFiles {
	return chainFiles(t, 1, 1, 1, func(i int, c *x509.Certificate) { c.ExtKeyUsage = u[i] })
}

// renew overwrites the files of c.
func renew(t *testing.T, c *TLS, with TLSFiles) {
	for to, from := range map[string]string{c.files.CertFile: with.CertFile, c.files.KeyFile: with.KeyFile, c.files.CAFile: with.CAFile} {
		stamp := must.Get(os.Stat(to)).ModTime().Add(time.Hour)
		must.OK(t, os.WriteFile(to, must.Get(os.ReadFile(from)), 0o600))
		must.OK(t, os.Chtimes(to, stamp, stamp))
	}
}

// connects reports whether two nodes with the same certificate accept each other.
func connects(t *testing.T, c *TLS) bool {
	with := func(o *Options) { o.TLS, o.HandshakeTimeout = c, eventually.Patience }
	conn, err := open(t, identity(1), with).Dial(t.Context(), to(open(t, identity(2), with), 2), KindCall)
	return err == nil && conn.Close() == nil
}

func TestRenewalThatThePeersWouldRefuseIsNotTaken(t *testing.T) {
	for name, c := range map[string]struct {
		usages usages
		cause  string // "" if the certificate works
	}{
		"no usages":              {usages{}, ""},
		"both":                   {usages{nil, asBoth, asBoth}, ""},
		"any":                    {usages{nil, nil, {x509.ExtKeyUsageAny}}, ""},
		"clientAuth alone":       {usages{nil, asClient, asClient}, ""},
		"serverAuth alone":       {usages{nil, nil, asServer}, "issued again with serverAuth and clientAuth"},
		"a limited intermediate": {usages{nil, asServer, asBoth}, "a CA above"},
		"a limited root":         {usages{asServer, nil, nil}, "a CA above"},
	} {
		t.Run(name, func(t *testing.T) {
			works := c.cause == ""
			says := func(err error) bool { return (err == nil) == works && strings.Contains(fmt.Sprint(err), c.cause) }
			started := must.Get(LoadTLS(c.usages.files(t)))
			if err := started.ServerOnly(); !says(err) || connects(t, started) != works {
				t.Errorf("after a start: %v", err)
			}
			running := must.Get(LoadTLS(usages{}.files(t)))
			renew(t, running, c.usages.files(t))
			if err := running.Refresh(); !says(err) || running.ServerOnly() != nil || !connects(t, running) {
				t.Errorf("after a renewal: %v", err)
			}
		})
	}
}

func TestNodeWithoutClientUsageCanRenew(t *testing.T) {
	c := must.Get(LoadTLS(usages{2: asServer}.files(t)))
	for _, usage := range [][]x509.ExtKeyUsage{asServer, asBoth} {
		before, _ := c.current()
		renew(t, c, usages{2: usage}.files(t))
		must.OK(t, c.Refresh())
		if after, _ := c.current(); after == before || (c.ServerOnly() == nil) != (len(usage) == 2) {
			t.Errorf("usages %v: taken %t, %v", usage, after != before, c.ServerOnly())
		}
	}
}
