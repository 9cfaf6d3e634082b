package source

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"millrace/tools/millrace/authority"
)

func fake(t *testing.T, opts ...kfake.Opt) *kfake.Cluster {
	t.Helper()
	c, err := kfake.NewCluster(append(opts, kfake.NumBrokers(1))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func dialSource(t *testing.T, c *kfake.Cluster, login map[string]string) *Client {
	t.Helper()
	text, _ := json.Marshal(login)
	s, err := Open(c.ListenAddrs(), text)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func TestRefusedLoginsAreNamed(t *testing.T) {
	dir := t.TempDir()
	file, _, err := authority.New(dir, time.Now(), time.Hour).Node([]string{"kafka.example.com"})
	if err != nil {
		t.Fatal(err)
	}
	pair, pairErr := tls.LoadX509KeyPair(filepath.Join(dir, file), filepath.Join(dir, file))
	ca, caErr := os.ReadFile(filepath.Join(dir, "ca.pem"))
	if err := errors.Join(pairErr, caErr); err != nil {
		t.Fatal(err)
	}
	c := fake(t, kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-512", "admin", "secret"), kfake.TLS(&tls.Config{Certificates: []tls.Certificate{pair}}))
	login := func(password, trust string) map[string]string {
		return map[string]string{
			"security.protocol": "SASL_SSL", "sasl.mechanism": "SCRAM-SHA-512", "ssl.truststore.certificates": trust,
			"sasl.jaas.config": `a.B required username="admin" password="` + password + `";`,
		}
	}
	if _, err := dialSource(t, c, login("secret", string(ca))).Fetch(t.Context(), 0, kmsg.NewPtrFetchRequest(), new([]byte)); err != nil {
		t.Fatal(err)
	}
	for want, login := range map[string]map[string]string{
		"password right": login("guess", string(ca)),
		"does not trust": login("secret", ""),
		"uses TLS, but this client does not: pass --from-config": nil,
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			_, err := dialSource(t, c, login).Check(t.Context())
			if !errors.Is(err, ErrLogin) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "guess") {
				t.Error(err)
			}
		})
	}
}

func TestAnOldSourceIsNamed(t *testing.T) {
	s := dialSource(t, fake(t, kfake.MaxVersions(kversion.V2_2_0())), nil)
	if _, err := s.Fetch(t.Context(), 0, kmsg.NewPtrFetchRequest(), new([]byte)); !errors.Is(err, errors.ErrUnsupported) || !strings.Contains(err.Error(), "up to version 10, and a mirror needs version 11") {
		t.Error(err)
	}
	if _, err := s.Check(t.Context()); !errors.Is(err, errors.ErrUnsupported) {
		t.Error(err)
	}
	if _, err := s.Broker(t.Context(), 0, kmsg.NewPtrShareGroupDescribeRequest()); !errors.Is(err, errors.ErrUnsupported) {
		t.Error(err)
	}
}

func TestASourceThatHasGoneIsUnreachable(t *testing.T) {
	c := fake(t)
	s, address := dialSource(t, c, nil), c.ListenAddrs()[0]
	if _, err := s.Fetch(t.Context(), 0, kmsg.NewPtrFetchRequest(), new([]byte)); err != nil {
		t.Fatal(err)
	}
	c.Close()
	if resp, err := s.Any(t.Context(), kmsg.NewPtrMetadataRequest()); resp != nil || err == nil {
		t.Errorf("the response is %#v, with the error %v", resp, err)
	}
	for range 2 { // on the broken connection, and without one
		if _, err := s.Fetch(t.Context(), 0, kmsg.NewPtrFetchRequest(), new([]byte)); !errors.Is(err, ErrUnreachable) || !strings.Contains(err.Error(), address) {
			t.Error(err)
		}
	}
}

func TestFetchReadsIntoTheBufferThatItIsGiven(t *testing.T) {
	c, records := fake(t), bytes.Repeat([]byte("r"), 1<<20)
	c.ControlKey(kmsg.Fetch.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := req.ResponseKind().(*kmsg.FetchResponse)
		resp.Topics = []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{{RecordBatches: records}}}}
		return resp, nil, true
	})
	s, places := dialSource(t, c, nil), map[*byte]bool{}
	var buffer []byte
	for range 3 {
		resp, err := s.Fetch(t.Context(), 0, kmsg.NewPtrFetchRequest(), &buffer)
		if err != nil || !bytes.Equal(resp.Topics[0].Partitions[0].RecordBatches, records) {
			t.Fatal("the records differ:", err)
		}
		places[&resp.Topics[0].Partitions[0].RecordBatches[0]] = true
	}
	if len(places) != 1 {
		t.Errorf("the responses took %d buffers", len(places))
	}
}

func TestAFetchEndsWithItsContextOrItsClient(t *testing.T) {
	for _, closes := range []bool{false, true} {
		c := fake(t)
		s := dialSource(t, c, nil)
		ctx, end := context.WithCancel(t.Context())
		defer end()
		c.ControlKey(kmsg.Fetch.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
			go map[bool]func(){false: end, true: s.Close}[closes]()
			return nil, nil, true // no response
		})
		if _, err := s.Fetch(ctx, 0, kmsg.NewPtrFetchRequest(), new([]byte)); !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	}
}
