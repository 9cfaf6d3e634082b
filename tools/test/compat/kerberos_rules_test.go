package compat

import (
	"strings"
	"testing"

	"millrace/broker/security/auth"
	"millrace/internal/testkit/testseed"
)

func TestKerberosRulesGiveKafkasNamesAsInJava(t *testing.T) {
	args := javaProgram(t, "ShortNames", "org.apache.kafka:kafka-clients:"+kafkaVersion)
	r := testseed.Rand(t)
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	rule := func() string {
		if r.IntN(5) == 0 {
			return "DEFAULT"
		}
		replace := pick("s/"+pick("@.*", "a", "[ab]+", "^.", ".$", `\.`, ".+", "(?i)B")+"/"+pick("", "x", "$0$0", `\$`, "@")+"/",
			"s/"+pick("(.)(.)", "^(.*)@(.*)$", "(a)|(b)")+"/"+pick("$1", "$2$1", "$12", "y$2")+"/")
		return "RULE:[" + pick("1:$1", "1:$1@$0", "2:$1", "2:$2.$1@$0", "2:$1/$2", "1:ab", "1:", "3:$1") + "]" +
			pick("", "", "(.*)", "(.*@A)", "(a.*|B.*)", "([a-z]+)", "()") + pick("", replace, replace+"g") + pick("", "L", "/L", "/U", "/")
	}
	lines := make([]string, 20_000)
	for i := range lines {
		lines[i] = rule() + "," + rule() + " " + pick("ab", "Bob", "a.b", "aaB") + pick("", "", "/host", "/b.A", "/a/b") + pick("@A", "@A", "@B.A")
	}
	theirs := strings.Split(Run(t, javaRun, strings.NewReader(strings.Join(lines, "\n")), "", "java", args...), "\n")
	if len(theirs) != len(lines)+1 {
		t.Fatalf("%d lines, beginning with %q", len(theirs), theirs[0])
	}
	named := 0
	for i, line := range lines {
		list, principal, _ := strings.Cut(line, " ")
		name, realm, _ := strings.Cut(principal, "@")
		rules, err := auth.ParseLocalRules(strings.Split(list, ","))
		if err != nil {
			t.Fatal(err)
		}
		ours, err := rules.Name(strings.Split(name, "/"), realm, "A")
		if ours != theirs[i] {
			t.Fatalf("%s: %q (%v), and in Kafka %q", line, ours, err, theirs[i])
		}
		if ours != "" {
			named++
		}
	}
	if t.Logf("%d of %d principals have a name", named, len(lines)); named < len(lines)/10 {
		t.Error("too few to compare")
	}
}
