package security

import (
	"bytes"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// selected parses the flags of a rule.
func selected(t *testing.T, everything bool, flags string) *ruleSelection {
	t.Helper()
	s, cmd := new(ruleSelection), &cobra.Command{}
	s.register(cmd, everything)
	if err := cmd.ParseFlags(strings.Fields(flags)); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestRulesThatFlagsStandFor(t *testing.T) {
	for _, c := range []struct{ user, flags, want string }{
		{"alice", "--produce orders", "alice allow write topic orders *; alice allow describe topic orders *; alice allow create topic orders *"},
		{"User:bob", "--consume logs-*,a --group billing", "bob allow read topic logs-* *; bob allow describe topic logs-* *; bob allow read topic a *; bob allow describe topic a *; bob allow read group billing *"},
		{"CN=x,O=y", "--topic * --operation describe,alter-configs --host 10.0.0.1,::1", "CN=x,O=y allow describe topic * 10.0.0.1; CN=x,O=y allow describe topic * ::1; " +
			"CN=x,O=y allow alter_configs topic * 10.0.0.1; CN=x,O=y allow alter_configs topic * ::1"},
		{"*", "--cluster --operation idempotent_write", "* allow idempotent_write cluster kafka-cluster *"},
		{"alice", "--produce a --transactional-id t", "alice allow write topic a *; alice allow describe topic a *; alice allow create topic a *; alice allow write transactional_id t *; alice allow describe transactional_id t *"},
	} {
		rules, err := selected(t, false, c.flags).rules(c.user, true)
		if err != nil {
			t.Errorf("%s: %v", c.flags, err)
			continue
		}
		var out bytes.Buffer
		if err := writeRules(&out, rules, false); err != nil {
			t.Fatal(err)
		}
		var lines []string
		for _, line := range strings.Split(strings.TrimSpace(out.String()), "\n")[1:] {
			lines = append(lines, strings.Join(strings.Fields(line), " "))
		}
		if got := strings.Join(lines, "; "); got != c.want {
			t.Errorf("%s:\n%s\nwant\n%s", c.flags, got, c.want)
		}
	}
}

func TestDenyMeansEveryOperation(t *testing.T) {
	rules, err := selected(t, true, "--topic payments").rules("alice", false)
	if err != nil || len(rules) != 1 || kmsg.ACLOperation(rules[0].Operation) != kmsg.ACLOperationAll || kmsg.ACLPermissionType(rules[0].Permission) != kmsg.ACLPermissionTypeDeny {
		t.Errorf("%+v, %v", rules, err)
	}
	if rules, err = selected(t, true, "--all").rules("alice", false); err != nil || len(rules) != 4 {
		t.Errorf("--all: %+v, %v", rules, err)
	}
	filters, err := selected(t, true, "--topic payments").filters("alice")
	if err != nil || len(filters) != 1 || filters[0].Operation != kmsg.ACLOperationAny || *filters[0].ResourceName != "payments" || *filters[0].Principal != "User:alice" {
		t.Errorf("filters %+v, %v", filters, err)
	}
}
