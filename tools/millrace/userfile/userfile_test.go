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
		"\ufeff# users\r\n\r\nbob=a=b c\r\nCN=x\tp\n": "[{CN=x p []} {bob a=b c []}]",
		"[2026-01-01] WARN a=b\nDumping 0.log\nLog starting offset: 0\n" + set("alice", 2, 4096) + set("bob", 1, 4096) + set("alice", 2, 8192) + removeBob: "[{alice  [{SCRAM-SHA-512 8192 [1] [2] [3]}]}]",
	} {
		if users, err := Read(strings.NewReader(text)); fmt.Sprint(users) != want || err != nil {
			t.Errorf("%v, %v; want %s", users, err, want)
		}
	}
}

func TestMistakesAreNamedWithoutTheLine(t *testing.T) {
	for text, want := range map[string]string{
		"":                       "no user",
		"Dumping 0.log\n":        "--cluster-metadata-decoder",
		"a=b\nhorse\n":           "line 2: write NAME=PASSWORD",
		"a = horse":              "white space",
		"a=horse\na=b":           "same name",
		"\xff\xfea\x00=\x00":     "UTF-16",
		set("horse", 1, 1)[:170]: "cut off",
		set("horse", 3, 4096):    "malformed",
	} {
		if _, err := Read(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "horse") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func FuzzRead(f *testing.F) {
	f.Add(set("bob", 1, 4096) + removeBob)
	f.Add("a=b\n")
	f.Fuzz(func(t *testing.T, text string) {
		users, _ := Read(strings.NewReader(text))
		for _, u := range users {
			if u.Name == "" || (u.Password == "") == (len(u.Credentials) == 0) {
				t.Errorf("%+v", u)
			}
		}
	})
}
