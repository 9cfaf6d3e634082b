package auth

import (
	"fmt"
	"strings"
	"testing"
)

func TestLocalRules(t *testing.T) {
	for _, c := range [][3]string{
		{"DEFAULT", "alice/host@CORP", "alice"},
		{"DEFAULT", "alice@OTHER", "DEFAULT applies only to the realm CORP"},
		{"DEFAULT", "a/b/c@CORP", "must have the form"},
		{"RULE:[1:$1@$0](.*@OTHER)s/@.*//L,DEFAULT", "Alice@OTHER", "alice"},
		{"RULE:[1:$1@$0](.*@OTHER)s/@.*//L,DEFAULT", "Alice@CORP", "Alice"},
		{"RULE:[1:$1]/L", "al\u0130ce@CORP", "ali\u0307ce"},
		{"RULE:[2:$2-$1]s/[ab]/x/g/U", "ab/ba@CORP", "XX-XX"},
		{"RULE:[2:$1]s/(a)/$1$1/", "aba/h@CORP", "aaba"},
		{"RULE:[1:$1@$0],DEFAULT", "alice@CORP", "must not be empty or contain / or @"},
		{"RULE:[1:$1]s/.*//", "alice@CORP", "must not be empty"},
		{"RULE:[1:$2]", "a@CORP", "$2 is not among $0 to $1"},
		{"RULE:[1:$1]s/.+/$1/", "a@CORP", "names a group"},
		{"RULE:[1:$1] DEFAULT", "a@CORP", "with commas between"},
	} {
		name, realm, _ := strings.Cut(c[1], "@")
		got := ""
		rules, err := ParseLocalRules(strings.Split(c[0], ","))
		if err == nil {
			got, err = rules.Name(strings.Split(name, "/"), realm, "CORP")
		}
		if got != c[2] && !(strings.Contains(c[2], " ") && strings.Contains(fmt.Sprint(err), c[2])) {
			t.Errorf("%s for %s: %q, %v; want %q", c[0], c[1], got, err, c[2])
		}
	}
}

func TestJAASFileErrorsGiveLinesAndNoText(t *testing.T) {
	for text, want := range map[string]string{
		"A {\n a.B required x=\"horse\"\n};":                    "in line 3: expected OPTION",
		"A {\n a.B required x=\"horse;\n};":                     "the quoted text in line 2",
		"A { a.B required x=horse; }":                           "at the end of the file: expected a semicolon",
		"a.B required x=horse;":                                 "in line 1: expected a section",
		"A { a.B required x=“correct horse”; };":                "typographic quote",
		"A { a.B required\n#user_a=\"horse\" user_b=\"y\";\n};": "the # in line 2 begins no comment",
		"A {\n#a.B required x=horse;\n};":                       "the # in line 2 begins no comment",
		"A {};\nA {};":                                          "in line 2 has the name of an earlier one",
		"\xff\xfeA\x00":                                         "at the end of the file: expected a section",
	} {
		if _, err := ParseLoginFile(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "horse") {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}

func TestJAASFilesOfAnyEditorGiveTheSamePassword(t *testing.T) {
	const text = "// users\nKafkaServer {\n" + plainModule + " required user_a=\"grün\"; // one\n};\n"
	latin := strings.ReplaceAll(text, "ü", "\xfc")
	var wide []byte
	for _, c := range []byte(latin) {
		wide = append(wide, c, 0)
	}
	for _, saved := range []string{"\ufeff" + text, strings.ReplaceAll(text, "\n", "\r"), "// \xfc\n" + text, "\xff\xfe" + string(wide)} {
		file, err := ParseLoginFile(saved)
		if m, _ := file.Module(Plain, "KafkaServer"); err != nil || m.Users()["a"] != "grün" {
			t.Errorf("%q: %q, %v", saved, m.Users(), err)
		}
	}
	for _, saved := range []string{latin, string(wide)} {
		if _, err := ParseLoginFile(saved); err == nil || !strings.Contains(err.Error(), "in line 3: the text is not UTF-8") {
			t.Errorf("%q: %v", saved, err)
		}
	}
}

func FuzzTextsOfKerberos(f *testing.F) {
	f.Add(`RULE:[2:$1@$0](.*@A)s/(@).*/$1\$/g/L,DEFAULT`, "a/b")
	f.Add(`A{a.Krb5LoginModule required x="y" /* c */;};`, "A")
	f.Fuzz(func(t *testing.T, text, name string) {
		if file, err := ParseLoginFile(text); err == nil {
			_, _ = file.Module(GSSAPI, name)
		}
		if rules, err := ParseLocalRules(strings.Split(text, ",")); err == nil {
			if user, err := rules.Name(strings.Split(name, "/"), "A", "A"); err == nil && (user == "" || strings.ContainsAny(user, "/@")) {
				t.Errorf("user %q", user)
			}
		}
	})
}
