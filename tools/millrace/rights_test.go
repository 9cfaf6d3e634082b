package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"millrace/tools/millrace/authority"
	"millrace/tools/millrace/bench"
)

func TestNeededRightsBelongToCommands(t *testing.T) {
	for path, needed := range neededRights {
		cmd, _, err := newRootCommand().Find(strings.Fields(path))
		if err != nil || cmd.CommandPath() != "millrace "+path {
			t.Errorf("there is no command %s", path)
			continue
		}
		for _, r := range needed {
			r.names(cmd, []string{"orders"}) // panics without the flag
			for _, flag := range r.flags {
				if cmd.Flag(flag) == nil {
					t.Errorf("%s has no --%s", path, flag)
				}
			}
		}
	}
}

func TestRefusalsInWords(t *testing.T) {
	certs := t.TempDir()
	key, err := authority.New(certs, time.Now(), time.Hour).Client("billing")
	if err != nil {
		t.Fatal(err)
	}
	scram := settingsFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512", login("secret"))
	certificate := settingsFile(t, "security.protocol=SSL", "ssl.keystore.type=PEM", "ssl.keystore.location="+filepath.Join(certs, key))
	token := settingsFile(t, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url=http://127.0.0.1:1/", "sasl.oauthbearer.client.credentials.client.id=a", "sasl.oauthbearer.client.credentials.client.secret=b")
	topic, group := kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed
	for _, c := range []struct {
		command, file string
		err           error
		want          string
	}{
		{"produce orders", "", topic, "ANONYMOUS lacks the permission WRITE on topic orders (TOPIC_AUTHORIZATION_FAILED); this command grants it: millrace acl allow ANONYMOUS --produce orders"},
		{"produce orders", scram, topic, "admin lacks the permission WRITE on topic orders (TOPIC_AUTHORIZATION_FAILED); this command grants it: millrace acl allow admin --produce orders"},
		{"produce orders", certificate, topic, "CN=billing lacks the permission WRITE on topic orders (TOPIC_AUTHORIZATION_FAILED); this command grants it: millrace acl allow CN=billing --produce orders"},
		{"produce orders", token, topic, "this principal lacks the permission WRITE on topic orders (TOPIC_AUTHORIZATION_FAILED); this command grants it: millrace acl allow USER --produce orders"},
		{"consume a b", scram, fmt.Errorf("b:2: %w", topic), "admin lacks the permission READ on topic b (TOPIC_AUTHORIZATION_FAILED); this command grants it: millrace acl allow admin --topic b --operation read"},
		{"group delete team:7", scram, fmt.Errorf("team:7: %w", group), "admin lacks the permission DELETE on group team:7 (GROUP_AUTHORIZATION_FAILED); this command grants it: millrace acl allow admin --group team:7 --operation delete"},
		{"group describe it's", scram, group, `admin lacks the permission DESCRIBE on group it's (GROUP_AUTHORIZATION_FAILED); this command grants it: millrace acl allow admin --group 'it'\''s' --operation describe`},
		{"group describe team", scram, fmt.Errorf("orders:0: %w", topic), "admin lacks the permission DESCRIBE on topic orders (TOPIC_AUTHORIZATION_FAILED); this command grants it: millrace acl allow admin --topic orders --operation describe"},
		{"group describe team", scram, topic, "admin lacks the permission DESCRIBE on a topic (TOPIC_AUTHORIZATION_FAILED); this command grants it: millrace acl allow admin --topic NAME --operation describe"},
		{"bench --replay a", scram, fmt.Errorf("%w: %w", bench.ErrReplay, topic), "admin lacks the permission READ on topic a (TOPIC_AUTHORIZATION_FAILED); this command grants it: millrace acl allow admin --topic a --operation read"},
		{"produce orders", scram, kerr.NotController, kerr.NotController.Error()},
		{"produce orders", scram, errors.New("cut off"), "cut off"},
	} {
		args := strings.Fields(c.command)
		cmd, args, err := newRootCommand().Find(args)
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.ParseFlags(append([]string{"--command-config", c.file}, args...)); err != nil {
			t.Fatal(err)
		}
		got := explainRight(cmd, args, neededRights[strings.TrimPrefix(cmd.CommandPath(), "millrace ")], c.err)
		if got.Error() != c.want {
			t.Errorf("%s:\n%v, want\n%s", c.command, got, c.want)
		}
		if code, ok := errors.AsType[*kerr.Error](c.err); ok && !errors.Is(got, code) {
			t.Errorf("%s: %v is no %v", c.command, got, code)
		}
	}
}
