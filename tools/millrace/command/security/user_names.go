package security

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/security/auth"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/internal/permitted"
)

// coverage says which names a command uses for a subject that can be read in several ways.
type coverage int

const (
	likeliest    coverage = iota // to grant or check: one reading, so that no other certificate gains anything
	everyReading                 // to deny: the certificate must not be missed
	everyAndText                 // to list or delete: also the text itself, which other tools may have stored
)

// userNames finds the names that the broker has for the user on a command line. They differ from the text if that is a subject.
type userNames struct {
	cmd     *cobra.Command
	covers  coverage
	literal bool
}

func newUserNames(cmd *cobra.Command, covers coverage) *userNames {
	u := &userNames{cmd: cmd, covers: covers}
	cmd.Flags().BoolVar(&u.literal, "literal", false, "take the user's name as it is, even if it looks like the subject of a certificate")
	return u
}

// of returns the names without "User:", and notes those that the text does not show. A certificate has one for each set of mapping rules.
func (u *userNames) of(ctx context.Context, r kmsg.Requestor, user string) []string {
	text, w := strings.TrimPrefix(user, "User:"), u.cmd.ErrOrStderr()
	subject, ok := auth.ReadSubject(text)
	if !ok || u.literal {
		return []string{text}
	}
	settings := namingSettings(ctx, r, w)
	readings := mappedReadings(subject, mappingsOf(settings))
	if len(readings) == 0 {
		cli.Notef(w, "no rule of %s applies to the subject %s, so the broker refuses such a certificate", mappingRules, subject.Readings[0])
		readings = [][]string{subject.Readings[:1]}
	}
	all := distinct(slices.Concat(readings...))
	names := all
	if u.covers == likeliest {
		names = likeliestReading(ctx, r, readings, superUsersOf(settings))
	}
	switch others := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(names, name) }); {
	case len(others) > 0:
		cli.Notef(w, "the subject is taken for the user %s; the text can also mean %s: the broker's log has the name of a client that it denies", quotedList(names), quotedList(others))
	case len(readings) > 1 && len(names) > 1:
		cli.Notef(w, "the text of the subject can be read in several ways, so the command covers the users %s", quotedList(names))
	case len(names) > 1 || names[0] != text:
		cli.Notef(w, "the broker knows a certificate with this subject as the user %s", quotedList(names))
	}
	if u.covers == everyAndText {
		return distinct(append(names, text))
	}
	return names
}

const mappingRules = "ssl.principal.mapping.rules"

// namingSettings returns the broker's settings, or none if the client may not read them.
func namingSettings(ctx context.Context, r kmsg.Requestor, w io.Writer) map[string]string {
	if !permitted.OnCluster(ctx, r, kmsg.ACLOperationDescribeConfigs) {
		cli.Notef(w, "%s is not applied, because reading it needs DESCRIBE_CONFIGS on the cluster: if the broker has such rules, write the name that they give", mappingRules)
		return nil
	}
	settings, err := connect.BrokerSettings(ctx, r)
	if err != nil {
		cli.Notef(w, "%s is not applied: %v", mappingRules, err)
	}
	return settings
}

// mappingsOf returns the rules of each listener on which certificates name the clients, or the general ones if none is known.
func mappingsOf(settings map[string]string) (mappings []*auth.Mapping) {
	general, protocols := cmp.Or(settings[mappingRules], "DEFAULT"), map[string]string{}
	for pair := range strings.SplitSeq(strings.ToLower(settings["listener.security.protocol.map"]), ",") {
		name, protocol, _ := strings.Cut(pair, ":")
		protocols[strings.TrimSpace(name)] = strings.TrimSpace(protocol)
	}
	var texts []string
	for listener := range strings.SplitSeq(strings.ToLower(settings["listeners"]), ",") {
		if name, _, _ := strings.Cut(strings.TrimSpace(listener), "://"); cmp.Or(protocols[name], name) == "ssl" {
			texts = append(texts, cmp.Or(settings["listener.name."+name+"."+mappingRules], general))
		}
	}
	if texts == nil {
		texts = []string{general}
	}
	for _, text := range texts {
		if m, err := auth.ParseMapping(text); err == nil { // only Kafka starts with rules that this parser refuses
			mappings = append(mappings, m)
		}
	}
	return mappings
}

// mappedReadings returns the names for each reading to which a rule applies. After the first, it leaves out names without the common
// name: a wrong reading may fall to a rule for all other certificates, whose user must not be affected.
func mappedReadings(subject auth.PrintedSubject, mappings []*auth.Mapping) (readings [][]string) {
	for _, reading := range subject.Readings {
		var names []string
		for _, m := range mappings {
			name, err := m.Name(reading)
			if err == nil && (readings == nil || name == reading || strings.Contains(strings.ToLower(name), strings.ToLower(subject.CommonName))) {
				names = append(names, name)
			}
		}
		if names != nil {
			readings = append(readings, distinct(names))
		}
	}
	return readings
}

// likeliestReading prefers a reading that is allowed something, and then one that any ACL names.
func likeliestReading(ctx context.Context, r kmsg.Requestor, readings [][]string, superUsers []string) []string {
	if len(readings) == 1 || !permitted.OnCluster(ctx, r, kmsg.ACLOperationDescribe) {
		return readings[0]
	}
	const named, allowed = 1, 2
	known := map[string]int{}
	rules, _ := describeRules(ctx, r) // without them the order decides
	for _, a := range rules {
		if known[a.Principal] = max(known[a.Principal], named); kmsg.ACLPermissionType(a.Permission) == kmsg.ACLPermissionTypeAllow {
			known[a.Principal] = allowed
		}
	}
	for _, super := range superUsers {
		known[super] = allowed
	}
	return slices.MaxFunc(readings, func(a, b []string) int { return cmp.Compare(known["User:"+a[0]], known["User:"+b[0]]) })
}

// superUsersOf returns the principals in super.users, as the broker splits them.
func superUsersOf(settings map[string]string) (principals []string) {
	for principal := range strings.SplitSeq(settings["super.users"], ";") {
		if principal = strings.TrimSpace(principal); principal != "" {
			principals = append(principals, principal)
		}
	}
	return principals
}

// distinct removes repetitions, and keeps the order.
func distinct(names []string) (once []string) {
	for _, name := range names {
		if !slices.Contains(once, name) {
			once = append(once, name)
		}
	}
	return once
}

func quotedList(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = cli.Quoted(name)
	}
	return strings.Join(quoted, " or ")
}
