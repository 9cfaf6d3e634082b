package security

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/config"
	"millrace/broker/security/auth"
	"millrace/tools/millrace/cli"
)

// Passwords with the signs of both notations come out as they went in. Java reads the file as Latin-1, so it is ASCII.
func TestClientFileIsReadBack(t *testing.T) {
	for _, password := range []string{"plain", `back\slash "quoted" #=: end`, "pässwörd€🔑\t", `\u00e4`} {
		name := filepath.Join(t.TempDir(), "client.properties")
		if err := os.WriteFile(name, nil, 0o644); err != nil {
			t.Fatal(err)
		}
		l := clientLogin{bootstrap: []string{"localhost:9092"}, ca: "# Zürich\\\nA\r\nB\n", user: "zoë", password: password}
		if err := writeClientFiles([]clientFile{{name, l.forJava()}}); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(name)
		if err != nil || strings.ContainsFunc(string(text), func(r rune) bool { return r > '~' }) {
			t.Fatalf("%s: %v", text, err)
		}
		values, err := config.ReadProperties(strings.NewReader(string(text)), name)
		if err != nil || values["ssl.truststore.certificates"] != strings.TrimSpace(l.ca) {
			t.Fatalf("%q, %v", values, err)
		}
		m, err := auth.ParseLoginModule(values["sasl.jaas.config"])
		if info, _ := os.Stat(name); err != nil || m.Options["password"] != password || m.Options["username"] != l.user || info.Mode().Perm() != 0o600 {
			t.Errorf("%q became %+v, %v, %v", password, m, err, info.Mode())
		}
	}
}

func TestClientFileForLibrdkafka(t *testing.T) {
	l := clientLogin{bootstrap: []string{"a:1", "b:2"}, user: "zoë", password: `p"ä\ss=#`}
	want := "bootstrap.servers=a:1,b:2\nsecurity.protocol=SASL_SSL\nssl.ca.location=/ca.pem\nsasl.mechanism=SCRAM-SHA-512\nsasl.username=zoë\nsasl.password=p\"ä\\ss=#\n"
	if got, err := l.forLibrdkafka("/ca.pem"); err != nil || got != want {
		t.Errorf("%q, %v", got, err)
	}
	l.bootstrap = slices.Repeat([]string{"broker.example.com:9093"}, 100)
	if got, err := l.forLibrdkafka("/ca.pem"); err != nil || strings.Index(got, ":9093\n")+5 > kcatLineMax {
		t.Errorf("many brokers: %q, %v", got, err)
	}
	for _, l.password = range []string{"secret ", `a\:b`, `a\=b`, strings.Repeat("x", kcatLineMax)} {
		if _, err := l.forLibrdkafka("/ca.pem"); !cli.IsUsage(err) || strings.Contains(err.Error(), l.password) {
			t.Errorf("%q, which kcat would change: %v", l.password, err)
		}
	}
}

func TestUnwrittenClientFileIsAFailureThatKeepsThePassword(t *testing.T) {
	var out, said strings.Builder
	cmd := new(cobra.Command)
	cmd.SetOut(&out)
	cmd.SetErr(&said)
	err := new(passwordChoice).deliver(cmd, "bob", "secret", []clientFile{{name: filepath.Join(t.TempDir(), "missing", "bob")}})
	if !errors.Is(err, os.ErrNotExist) || out.String() != "secret\n" {
		t.Errorf("%v, printed %q and %q", err, out.String(), said.String())
	}
}

// twoListeners is a cluster that a client has reached at port 9092. Its brokers have SASL_SSL at port 9093.
type twoListeners struct{ brokers int32 }

func (c twoListeners) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	if req, ok := req.(*kmsg.DescribeConfigsRequest); ok {
		id := req.Resources[0].ResourceName
		listeners := fmt.Sprintf("PLAINTEXT://node%s:9092,SASL_SSL://node%s:9093", id, id)
		return &kmsg.DescribeConfigsResponse{Resources: []kmsg.DescribeConfigsResponseResource{{
			Configs: []kmsg.DescribeConfigsResponseResourceConfig{{Name: "listeners", Value: &listeners}},
		}}}, nil
	}
	cluster := kmsg.NewPtrDescribeClusterResponse()
	for id := int32(1); id <= c.brokers; id++ {
		cluster.Brokers = append(cluster.Brokers, kmsg.DescribeClusterResponseBroker{NodeID: id, Host: fmt.Sprint("node", id), Port: 9092})
	}
	return cluster, nil
}

func TestClientFileNamesAllBrokers(t *testing.T) {
	for _, c := range []struct {
		brokers   int32
		own, want string
	}{
		{1, "node1:9092", "node1:9092"},
		{4, "node2:9092", "node2:9092,node1:9092,node3:9092,node4:9092"},
		{3, "node2:9093", "node2:9093,node1:9093,node3:9093"}, // the response is for another listener
	} {
		if got, err := bootstrapOf(t.Context(), twoListeners{c.brokers}, c.own); err != nil || strings.Join(got, ",") != c.want {
			t.Errorf("%s of %d brokers: %s, %v; want %s", c.own, c.brokers, got, err, c.want)
		}
	}
}
