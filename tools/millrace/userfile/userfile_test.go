package userfile

import (
	"fmt"
	"strings"
	"testing"
)

func set(name string, mechanism, iterations int) string {
	return fmt.Sprintf(`| offset: 1 CreateTime: 1 keySize: -1 valueSize: 9 sequence: -1 headerKeys: [] payload: {"type":"USER_SCRAM_CREDENTIAL_RECORD","version":0,`+
		`"data":{"name":%q,"mechanism":%d,"salt":"AQ==","storedKey":"Ag==","serverKey":"Aw==","iterations":%d}}`+"\r\n", name, mechanism, iterations)
}

const removeBob = `| offset: 9 payload: {"type":"REMOVE_USER_SCRAM_CREDENTIAL_RECORD","version":0,"data":{"name":"bob","mechanism":1}}` + "\n"

func TestBothFormsAreRead(t *testing.T) {
	for text, want := range map[string]string{
		"\xff\xfea\x00=\x00\xfc\x00":                  "[{a ü []}]",
		"alice=pw4\rbob=pw5\r\ruser=password\r":       "[{alice pw4 []} {bob pw5 []} {user password []}]",
		"\ufeff# users\r\n\r\nbob=a=b c\r\nCN=x\tp\n": "[{CN=x p []} {bob a=b c []}]",
		"[2026-01-01] WARN a=b\nDumping 0.log\nLog starting offset: 0\n" + set("alice", 2, 4096) + set("bob", 1, 4096) + set("alice", 2, 8192) + removeBob: "[{alice  [{SCRAM-SHA-512 8192 [1] [2] [3]}]}]",
	} {
		if users, _, err := Read(strings.NewReader(text)); fmt.Sprint(users) != want || err != nil {
			t.Errorf("%v, %v; want %s", users, err, want)
		}
	}
}

func TestMistakesAreNamedWithoutTheLine(t *testing.T) {
	for text, want := range map[string]string{
		"":                        "no user",
		"Dumping 0.log\n":         "--cluster-metadata-decoder",
		"a=b\nhorse\n":            "line 2: write NAME=PASSWORD",
		"a = horse":               "white space",
		"export horse=b":          "word of the shell",
		"j\xfcrgen=horse":         "line 1: the text is not UTF-8",
		"# \xfc\nalice=horse\xe4": "line 2: the text is not UTF-8",
		strings.Replace(set("horse", 1, 4096), "horse", "horse\xe4", 1): "line 1: the text is not UTF-8",
		"# users\nname\tpassword\na\thorse":                             "line 2: the line looks like the titles",
		"User Name\tPassword\tTeam":                                     "titles",
		"NAME=PASSWORD":                                                 "titles",
		"a=b\rhorse\r":                                                  "line 2: write NAME=PASSWORD",
		"a=horse\na=b":                                                  "same name",
		"a\x00=\x00b\x00":                                               "line 1: the text is not UTF-8",
		set("horse", 1, 1)[:170]:                                        "cut off",
		set("horse", 3, 4096):                                           "malformed",
	} {
		if _, _, err := Read(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "horse") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestOddLinesAreReadAsTheyStandWithANote(t *testing.T) {
	for line, want := range map[string]string{
		`alice="horse"`:         "the password is in quotes",
		`user_alice="horse";`:   "the password is in quotes",
		`alice='horse'`:         "the password is in quotes",
		"alice=horse # ops":     "the password seems to be followed by a comment",
		"alice=horse\u200b":     "the password has an invisible character",
		"alice=${horse}":        "the password looks like a variable",
		"alice\thorse\tops":     "the password has a tab",
		"alice=horse\t# ops":    "the name is all text before the tab",
		"alice:horse==":         `the name is all text before the first "="`,
		`"alice"=horse`:         "the name is in quotes",
		"ali\x1bce=horse":       "the name has an invisible character",
		`alice=ho"rse#1 is ä;`:  "",
		"CN=Alice B,O=x\thorse": "",
	} {
		users, notes, err := Read(strings.NewReader("\n" + line))
		if err != nil || len(users) != 1 || users[0].Name+"="+users[0].Password != line && users[0].Name+"\t"+users[0].Password != line {
			t.Errorf("%q: %q, %v", line, users, err)
		}
		if said := strings.Join(notes, "\n"); want == "" && said != "" || want != "" && !strings.HasPrefix(said, "line 2: "+want) || strings.Contains(said, "horse") {
			t.Errorf("%q: %q; want %s", line, notes, want)
		}
	}
	if users, notes, _ := Read(strings.NewReader("[users]\n[bob=x\nalice=y")); len(users) != 1 || len(notes) != 1 || !strings.HasPrefix(notes[0], "line 2: the line is skipped") {
		t.Errorf("%v, %q", users, notes)
	}
}

func FuzzRead(f *testing.F) {
	f.Add(set("bob", 1, 4096) + removeBob)
	f.Add("a=b\n")
	f.Fuzz(func(t *testing.T, text string) {
		users, _, _ := Read(strings.NewReader(text))
		for _, u := range users {
			if u.Name == "" || (u.Password == "") == (len(u.Credentials) == 0) {
				t.Errorf("%+v", u)
			}
		}
	})
}
