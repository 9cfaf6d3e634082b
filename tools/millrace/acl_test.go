package main

import (
	"io"
	"slices"
	"strings"
	"testing"

	"millrace/tools/millrace/cli"
)

func TestMistakenRulesAreUsageErrors(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"allow alice", "no operation is given"},
		{"allow alice --consume a", "--group"},
		{"allow alice --topic a", "--operation is missing"},
		{"allow alice --produce a --operation read", "several operations"},
		{"allow alice --topic a --operation fly", "no such operation"},
		{"allow alice --produce a --host kafka", "address"},
		{"delete alice", "--all"},
	} {
		root := newRootCommand()
		root.SetArgs(append(strings.Fields("acl "+c.args), "--data-dir", t.TempDir()))
		root.SetOut(io.Discard)
		if err := root.ExecuteContext(t.Context()); !cli.IsUsage(err) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v", c.args, err)
		}
	}
}

// aclStep is a command with a user, and what its output must have. A text with "!" before it must be missing.
type aclStep struct {
	before, user, after string
	fails               bool
	want                []string
}

func runACLSteps(t *testing.T, settings []string, steps ...aclStep) {
	t.Helper()
	try := authorizing(t, settings...)
	for _, s := range steps {
		out, said, err := try("", slices.Concat(strings.Fields(s.before), []string{s.user}, strings.Fields(s.after))...)
		for _, want := range append(s.want, "") {
			if text, missing := strings.CutPrefix(want, "!"); (err != nil) != s.fails || strings.Contains(out+said, text) == missing {
				t.Fatalf("%s %q %s: %v; want %q in\n%s%s", s.before, s.user, s.after, err, want, out, said)
			}
		}
	}
}

func TestCommandsTakeSubjectsAsToolsPrintThem(t *testing.T) {
	t.Parallel()
	const alice, reversed = "CN=alice,OU=dev,O=Shop", "O=Shop,OU=dev,CN=alice"
	const openssl, keytool = "O = Shop, OU = dev, CN = alice", "CN=alice, OU=dev, O=Shop"
	runACLSteps(t, []string{"super.users=User:admin; User:CN=root"},
		aclStep{"acl allow", reversed, "--produce *", false, []string{"!note"}},
		aclStep{"acl check", keytool, "--produce a", false, []string{"taken for the user " + cli.Quoted(reversed)}},
		aclStep{"acl check", openssl, "--produce a", true, []string{alice}},
		aclStep{"acl deny", keytool, "--all", false, []string{alice, reversed}},
		aclStep{"acl check", reversed, "--produce a", true, []string{"denied by the ACL"}},
		aclStep{"acl list", "/O=Shop/OU=dev/CN=alice", "", false, []string{"deny", "!allow"}},
		aclStep{"acl deny", keytool, "--all --literal", false, []string{keytool}},
		aclStep{"acl list", keytool, "", false, []string{"match no certificate"}},
		aclStep{"acl delete", "User:" + keytool, "--all", false, []string{alice, reversed, keytool}},
		aclStep{"acl allow", keytool, "--group g", false, []string{"!" + keytool}},
		aclStep{"acl check", alice, "--group g", false, nil},
		aclStep{"acl check", reversed, "--group g", true, nil},
		aclStep{"acl check", "CN = root", "--produce a", false, []string{"super users"}},
		aclStep{"acl deny", "cn=alice", "--all", false, []string{"has no user cn=alice"}},
		aclStep{"quota set --user", openssl, "--produce 1MB", false, []string{"user " + alice + ":"}},
		aclStep{"quota list --user", keytool, "", false, []string{"/s"}},
		aclStep{"quota delete --user", "User:" + alice, "", false, []string{"deleted the quotas of user " + alice}},
	)
}

func TestCommandsApplyTheBrokersMappingRules(t *testing.T) {
	t.Parallel()
	runACLSteps(t, []string{"ssl.principal.mapping.rules=RULE:^CN=(.*?),OU=dev,.*$/$1/,RULE:^O=.*$/guest/"},
		aclStep{"acl allow", "CN=alice,OU=dev,O=Shop", "--produce *", false, []string{"as the user alice"}}, // what a denied command advises
		aclStep{"acl check", "alice", "--produce a", false, nil},
		aclStep{"acl deny", "CN=alice, OU=dev, O=Shop", "--all", false, []string{"!guest"}},
		aclStep{"acl check", "alice", "--produce a", true, nil},
		aclStep{"acl deny", "CN=bob", "--all", false, []string{"no rule of ssl.principal.mapping.rules applies"}},
		aclStep{"quota set --user", "/O=Shop/OU=dev/CN=alice", "--produce 1MB", false, []string{"user alice:"}},
	)
}
