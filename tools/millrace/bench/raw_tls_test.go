package bench

import (
	"crypto/tls"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/broker/security/certs"
)

func TestRawLoadsAndReadsOverTLS(t *testing.T) {
	const stores = "../../../broker/security/certs/testdata/"
	store, err := certs.Open(certs.Options{Keys: certs.Source{File: stores + "keys.pem"}, Trust: certs.Source{File: stores + "trust.pem"}})
	if err != nil {
		t.Fatal(err)
	}
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.TLS(store.Server()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	for _, batch := range []int{0, 100_000} {
		o := options(c)
		o.TLS = func(string) *tls.Config { return store.Client("localhost") }
		o.Access = []kgo.Opt{kgo.DialTLSConfig(o.TLS(""))}
		o.Raw, o.Mode, o.Concurrency, o.Inflight, o.BatchBytes = true, EndToEnd, 3, 4, batch
		r, err := Run(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		if r.Acked == 0 || r.Failed != 0 || !r.Verify.OK || r.Verify.Found != r.Acked || r.Read != r.Acked {
			t.Errorf("batches of %d: %d acknowledged, %d failed, %d read, verification %+v", batch, r.Acked, r.Failed, r.Read, r.Verify)
		}
	}
}
