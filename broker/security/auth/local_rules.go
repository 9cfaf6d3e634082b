package auth

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// KerberosSettings has what a listener needs to accept Kerberos tickets.
type KerberosSettings struct {
	Principal  string // the broker's; without a realm it is in the default realm
	Keytab     string // path
	ConfigFile string // path of krb5.conf; "" for the system's
	Rules      LocalRules
	Reserved   []string // user names that the rules must not give
}

// LocalRules maps Kerberos principals to user names, like Kafka's KerberosShortNamer. Any goroutine may use it.
type LocalRules []localRule

// localRule is one rule of sasl.kerberos.principal.to.local.rules.
type localRule struct {
	text       string
	components int            // of the principals to which the rule applies; unused for DEFAULT
	format     []replacement  // group 1 is the realm, and the following groups are the components
	match      *regexp.Regexp // anchored; nil matches everything
	from       *javaPattern   // nil if the rule replaces nothing
	to         []replacement
	all        bool // all matches of from are replaced, not only the first
	fold       func(string) string
}

const defaultRule = "DEFAULT"

var (
	localRuleForm = regexp.MustCompile(`^RULE:\[(\d+):([^\]]*)\](\(([^)]*)\))?(s/([^/]*)/([^/]*)/(g)?)?/?([LU])?$`)
	formatPart    = regexp.MustCompile(`\$\d*|[^$]+`)
)

// ParseLocalRules parses the elements of sasl.kerberos.principal.to.local.rules.
func ParseLocalRules(list []string) (LocalRules, error) {
	if len(list) == 0 {
		return nil, errors.New("there is no rule, so no client could authenticate: write DEFAULT")
	}
	rules := make(LocalRules, len(list))
	for i, text := range list {
		var err error
		if rules[i], err = parseLocalRule(text); err != nil {
			return nil, fmt.Errorf("invalid rule %q: %w", text, err)
		}
	}
	return rules, nil
}

func parseLocalRule(text string) (r localRule, err error) {
	r = localRule{text: text, fold: sameCase}
	if text == defaultRule {
		return r, nil
	}
	m := localRuleForm.FindStringSubmatch(text)
	if m == nil {
		return r, errors.New("write DEFAULT or RULE:[n:format](pattern)s/from/to/, with commas between the rules and none within them")
	}
	count, format, hasMatch, match, replaces, from, to, all, letterCase := m[1], m[2], m[3] != "", m[4], m[5] != "", m[6], m[7], m[8] != "", m[9]
	if r.components, err = strconv.Atoi(count); err != nil {
		return r, errors.New("the number of components is too large")
	}
	if r.format, err = parseFormat(format, r.components); err != nil {
		return r, err
	}
	if hasMatch {
		if r.match, err = regexp.Compile(`\A(?:` + match + `)\z`); err != nil {
			return r, err
		}
	}
	if replaces {
		if r.from, err = compileJava(from); err != nil {
			return r, fmt.Errorf("%w (Java's look-ahead, look-behind and back references are not supported)", err)
		}
		r.to = parseReplacement(to, r.from.Regexp)
		if err := checkGroups(to, r.to); err != nil {
			return r, err
		}
	}
	r.all = all
	switch letterCase {
	case "L":
		r.fold = toLower
	case "U":
		r.fold = strings.ToUpper
	}
	return r, nil
}

// parseFormat parses a text in which $0 is the realm, and $1 and $2 are the components of a principal.
func parseFormat(format string, components int) (parts []replacement, err error) {
	for _, part := range formatPart.FindAllString(format, -1) {
		digits, isParameter := strings.CutPrefix(part, "$")
		if !isParameter {
			parts = append(parts, replacement{text: part})
			continue
		}
		n, err := strconv.ParseUint(digits, 10, 16)
		if err != nil || int(n) > components {
			return nil, fmt.Errorf("%s is not among $0 to $%d", part, components)
		}
		parts = append(parts, replacement{group: int(n) + 1})
	}
	return parts, nil
}

// checkGroups refuses a $ that parseReplacement has kept as text because it names no group. With such a rule Kafka
// refuses each client, and here all of them would get the same name.
func checkGroups(text string, parsed []replacement) error {
	dollars := strings.Count(strings.NewReplacer(`\\`, "", `\$`, "").Replace(text), "$")
	for _, part := range parsed {
		if part.group > 0 {
			dollars--
		}
	}
	if dollars > 0 {
		return fmt.Errorf("%s names a group that the pattern does not have", text)
	}
	return nil
}

// Name returns the user name for the principal with these components in a realm, from the first rule that applies.
func (rules LocalRules) Name(components []string, realm, defaultRealm string) (string, error) {
	parameters := append([]string{realm}, components...)
	if len(components) == 0 || len(components) > 2 || strings.ContainsAny(strings.Join(parameters, ""), "/@") {
		return "", errors.New("a principal must have the form NAME@REALM or NAME/INSTANCE@REALM")
	}
	hint := ""
	for _, r := range rules {
		if r.text == defaultRule {
			hint = " (DEFAULT applies only to the realm " + defaultRealm + ")"
		}
		name, ok := r.apply(parameters, defaultRealm)
		switch {
		case !ok:
		case name == "" || strings.ContainsAny(name, "/@"):
			return "", fmt.Errorf("the rule %s gives %q, but a user name must not be empty or contain / or @", r.text, name)
		default:
			return r.fold(name), nil
		}
	}
	return "", fmt.Errorf("no rule of sasl.kerberos.principal.to.local.rules applies%s", hint)
}

func (r *localRule) apply(parameters []string, defaultRealm string) (name string, ok bool) {
	if r.text == defaultRule {
		return parameters[1], parameters[0] == defaultRealm
	}
	if len(parameters)-1 != r.components {
		return "", false
	}
	for _, part := range r.format {
		if name += part.text; part.group > 0 {
			name += parameters[part.group-1]
		}
	}
	if r.match != nil && !r.match.MatchString(name) {
		return "", false
	}
	if r.from != nil {
		name = r.from.replace(name, r.to, r.all)
	}
	return name, true
}
