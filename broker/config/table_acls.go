package config

import (
	"fmt"
	"strings"
)

// The class names of Kafka's authorizers: the current one, and that of Kafka 2.4 to 3.9. Package acl gives the same
// results.
const (
	standardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	aclAuthorizer      = "kafka.security.authorizer.AclAuthorizer"
)

// aclSettings has the settings of the authorizer. Read-only after init.
var aclSettings = []Setting{
	{
		Name: "allow.everyone.if.no.acl.found", Type: Boolean, Default: "false",
		Doc: "Whether all clients have all permissions on a resource without ACLs.",
	},
	{
		Name: "authorizer.class.name", Type: String, Default: "", Valid: oneOf("", standardAuthorizer, aclAuthorizer),
		Doc: "The authorizer that checks ACLs. Empty means that all clients have all permissions. Both valid class names select Millrace's built-in authorizer, which gives the same results as Kafka's. Other classes cannot be loaded.",
	},
	{
		Name: "super.users", Type: String, Default: "", Valid: principals(),
		Doc: "Users who have all permissions regardless of ACLs, as User:NAME, separated by semicolons.",
	},
}

// principals is the rule for lists such as User:ann;User:bob.
func principals() Rule {
	return Rule{
		Text: "type:name;...",
		check: func(v value) error {
			for _, p := range splitPrincipals(v.text) {
				if !strings.Contains(p, ":") {
					return fmt.Errorf("expected a string in format principalType:principalName but got %s", shown(p))
				}
			}
			return nil
		},
	}
}

func splitPrincipals(text string) []string {
	var list []string
	for p := range strings.SplitSeq(text, ";") {
		if p = strings.TrimSpace(p); p != "" {
			list = append(list, p)
		}
	}
	return list
}

// Authorizer has the settings of the authorizer.
type Authorizer struct {
	SuperUsers   []string // principals, such as "User:admin"
	AllowIfNoACL bool
}

// Authorizer returns the settings of the authorizer; on is false if there is none.
func (b *Broker) Authorizer() (a Authorizer, on bool) {
	a = Authorizer{SuperUsers: splitPrincipals(b.get("super.users").text), AllowIfNoACL: b.long("allow.everyone.if.no.acl.found") == 1}
	return a, b.get("authorizer.class.name").text != ""
}
