package e2e

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"millrace/broker"
	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestControllerListenerServesAdminRequestsOnly(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir(), func(o *broker.Options) {
		o.Config = testcluster.Config(t, "listeners", "CONTROLLER://127.0.0.1:0,PLAINTEXT://127.0.0.1:0", "millrace.controller.listener.name", "controller")
		o.Listeners, _ = o.Config.Listeners()
	})
	conn, err := net.Dial("tcp", b.Addrs()[1].String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	c := &testcluster.Conn{Conn: conn, T: t}
	offers := func(c *testcluster.Conn, key kmsg.Key) bool {
		keys := c.MustSend(testcluster.VersionsRequest(3, "ab")).(*kmsg.ApiVersionsResponse).ApiKeys
		return slices.ContainsFunc(keys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == int16(key) })
	}
	if !offers(c, kmsg.CreateACLs) || offers(c, kmsg.Metadata) || !offers(testcluster.Dial(t, b), kmsg.Metadata) {
		t.Error("ApiVersions does not depend on the listener")
	}
	describe := func(c *testcluster.Conn, endpoint int8) *kmsg.DescribeClusterResponse {
		return c.MustSend(&kmsg.DescribeClusterRequest{Version: 1, EndpointType: endpoint}).(*kmsg.DescribeClusterResponse)
	}
	if r := describe(c, 2); r.EndpointType != 2 || r.ControllerID != 1 || len(r.Brokers) != 1 || int(r.Brokers[0].Port) != b.Addrs()[1].(*net.TCPAddr).Port {
		t.Errorf("controllers: %+v", r)
	}
	if a, b := describe(c, 1).ErrorCode, describe(testcluster.Dial(t, b), 2).ErrorCode; a != errcode.MismatchedEndpointType || b != a {
		t.Errorf("the other type of endpoint: error codes %d and %d", a, b)
	}
	_, _ = c.Write(testcluster.Framed(&kmsg.MetadataRequest{Version: 12}, 1))
	c.WantClosed()
}

func TestTheUnchangedPathReloadsCertificates(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "keys.pem")
	write := func(text []byte, err error) {
		if err == nil {
			err = os.WriteFile(path, text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	good, err := os.ReadFile(testStores + "keys.pem")
	write(good, err)
	var log testcluster.LogLines
	b, _ := testcluster.StartBroker(t, t.TempDir(), secured(t, path), log.Collect)
	set := func(value string) int16 {
		req := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "listener.name.ssl.ssl.keystore.location", Value: &value}},
		}}}
		return testcluster.Dial(t, b).MustSend(req).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode
	}
	write([]byte("no certificate"), nil)
	if first, again := set(path), set(path); first != errcode.InvalidConfig || again != first {
		t.Errorf("a damaged file: error codes %d and %d", first, again)
	}
	write(append(good, '\n'), nil)
	if code := set(testStores + "keys.pem"); code == errcode.None || strings.Contains(log.String(), "certificates reloaded") {
		t.Errorf("another path: error code %d", code)
	}
	if code := set(path); code != errcode.None || !strings.Contains(log.String(), "certificates reloaded") || b.Meta.Image().BrokerConfig(1) != nil {
		t.Errorf("error code %d, stored settings %v, log:\n%s", code, b.Meta.Image().BrokerConfig(1), log.String())
	}
}

func TestControllerListenerAuthenticatesAndAuthorizes(t *testing.T) {
	t.Parallel()
	b := testcluster.StartLogins(t, "PLAIN", func(o *broker.Options) { o.Listeners, _ = o.Config.Listeners() },
		"listeners", "CONTROLLER://127.0.0.1:0,PLAINTEXT://127.0.0.1:0", "listener.security.protocol.map", "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT",
		"millrace.controller.listener.name", "CONTROLLER", "authorizer.class.name", testcluster.StandardAuthorizer, "super.users", "User:admin")
	testcluster.SetPassword(t, b, "admin", "secret")
	dial := func() *testcluster.Conn {
		conn, err := net.Dial("tcp", b.Addrs()[1].String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return &testcluster.Conn{Conn: conn, T: t}
	}
	describe := &kmsg.DescribeACLsRequest{Version: 3, ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}
	for user, want := range map[string]int16{"admin": errcode.None, "alice": errcode.ClusterAuthorizationFailed} {
		c := dial()
		if login, got := c.LogIn(user, "secret").ErrorCode, c.MustSend(describe).(*kmsg.DescribeACLsResponse).ErrorCode; login != 0 || got != want {
			t.Errorf("%s: error codes %d and %d, want 0 and %d", user, login, got, want)
		}
	}
	anonymous := dial()
	_, _ = anonymous.Write(testcluster.Framed(describe, 1))
	anonymous.WantClosed()
}
