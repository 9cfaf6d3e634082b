package kafkaenv

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"millrace/broker/config"
	"millrace/internal/testkit/must"
)

// mount gives the container files, by path.
func mount(t *testing.T, files map[string]string) {
	root = t.TempDir()
	t.Cleanup(func() { root = "" })
	for path, text := range files {
		must.OK(t, os.MkdirAll(filepath.Dir(root+path), 0o700))
		must.OK(t, os.WriteFile(root+path, []byte(text), 0o600))
	}
}

func noVolume(string) bool { return false }

func TestVariablesBecomeSettings(t *testing.T) {
	const certs, mechanisms = "/opt/bitnami/kafka/config/certs/", " sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"
	for _, c := range []struct {
		variables, want string
		files           map[string]string
	}{
		{variables: "KAFKA_LOG_RETENTION_HOURS=-1 LOG_DIRS=/a KAFKA_HEAP_OPTS=-Xmx1G KAFKA_JMX_PORT=1 KAFKA_CLUSTER_ID=a", want: "log.retention.hours=-1"},
		{variables: "KAFKA_NUM_PARTITIONS=2 KAFKA_CFG_NUM_PARTITIONS=3", want: "num.partitions=3" + mechanisms},
		{variables: "KAFKA_LISTENER_NAME_A__B___C_SSL_CLIENT_AUTH=none", want: "listener.name.a_b-c.ssl.client.auth=none"},
		{variables: "KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH=none", want: "listener.name.sasl_ssl.ssl.client.auth=none" + mechanisms},
		{variables: "KAFKA_TLS_MY_OWN_CLIENT_AUTH=required", want: "listener.name.my_own.ssl.client.auth=required"},
		{variables: "KAFKA_ADVERTISED_LISTENERS=A://a:1,B://[::1]:2", want: "advertised.listeners=A://a:1,B://[::1]:2 listeners=A://0.0.0.0:1,B://0.0.0.0:2"},
		{variables: "KAFKA_ADVERTISED_LISTENERS=A://a:1 KAFKA_LISTENERS=A://:2", want: "advertised.listeners=A://a:1 listeners=A://:2"},
		{variables: "KAFKA_CFG_LISTENERS=A://:1,CONTROLLER://:2", want: "listeners=A://:1" + mechanisms},
		{variables: "KAFKA_OPTS=-Djava.security.auth.login.config=/a.conf", want: "millrace.jaas.file=/a.conf"},
		{
			variables: "KAFKA_SSL_KEYSTORE_FILENAME=a.jks KAFKA_SSL_KEYSTORE_CREDENTIALS=creds", files: map[string]string{secretsDir + "creds": "secret\n"},
			want: "ssl.keystore.location=ROOT/etc/kafka/secrets/a.jks ssl.keystore.password=secret",
		},
		{
			variables: "KAFKA_CERTIFICATE_PASSWORD_FILE=ROOT/p", files: map[string]string{"/p": "p", certs + "kafka.keystore.jks": "", certs + "kafka.truststore.jks": ""},
			want: "ssl.client.auth=required ssl.key.password=p ssl.keystore.password=p ssl.truststore.password=p " +
				"ssl.keystore.location=ROOT" + certs + "kafka.keystore.jks ssl.truststore.location=ROOT" + certs + "kafka.truststore.jks",
		},
		{
			variables: "KAFKA_TLS_TYPE=PEM KAFKA_TLS_CLIENT_AUTH=none", files: map[string]string{certs + "kafka.keystore.pem": "chain", certs + "kafka.keystore.key": "key"},
			want: "ssl.client.auth=none ssl.keystore.certificate.chain=chain ssl.keystore.key=key",
		},
	} {
		mount(t, c.files)
		fields := func(text string) []string { return strings.Fields(strings.ReplaceAll(text, "ROOT", root)) }
		container := must.Get(Select(fields(c.variables), "").Read(noVolume))
		file := must.Get(config.Sources{}.ParseWith(strings.NewReader(""), "", container.Variables))
		want := must.Get(config.ReadProperties(strings.NewReader(strings.Join(fields(c.want), "\n")), ""))
		if !maps.Equal(file.Values, want) {
			t.Errorf("%s gives %v", c.variables, file.Values)
		}
	}
}

func TestVariablesOfAProviderAreNoSettings(t *testing.T) {
	v := Select([]string{"KAFKA_SECRET=a", "KAFKA_RACK=b", "KAFKA_BROKER_RACK=${env:KAFKA_RACK}"}, "ssl.key.password=${env:KAFKA_SECRET}")
	if names := slices.Collect(maps.Keys(v)); !slices.Equal(names, []string{"KAFKA_BROKER_RACK"}) {
		t.Errorf("the variables are %q", names)
	}
}

func TestEachUserNeedsAPassword(t *testing.T) {
	c := must.Get(Variables{usersName: "a,b", passwordsName: "1;2"}.Read(noVolume))
	if !slices.Equal(c.Users, []User{{"a", "1"}, {"b", "2"}}) || len(c.Variables) > 0 {
		t.Errorf("the result is %+v", c)
	}
	if _, err := (Variables{usersName: "a"}).Read(noVolume); err == nil {
		t.Error("a user without a password is accepted")
	}
}

func TestFileIsFoundWhereOtherImagesLook(t *testing.T) {
	const path = "/mnt/shared/config/server.properties"
	if mount(t, nil); MountedFile() != "" {
		t.Errorf("found %s", MountedFile())
	}
	if mount(t, map[string]string{path: ""}); MountedFile() != root+path {
		t.Errorf("found %q", MountedFile())
	}
}
