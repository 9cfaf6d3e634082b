package userfile

import (
	"strings"
	"testing"
)

func TestLinesBesideADumpAreNotSkippedSilently(t *testing.T) {
	const data = `"version":0,"data":{"name":"ann","mechanism":1,"salt":"YQ==","storedKey":"YQ==","serverKey":"YQ==","iterations":4096}}` + "\n"
	const dump = "Dumping 0.log\n" + `| offset: 1 payload: {"type":"USER_SCRAM_CREDENTIAL_RECORD",` + data
	for content, want := range map[string]string{
		dump:                  "",
		"bob=secret\n" + dump: "line 2: a dump begins, so 1 earlier line(s) of the form NAME=PASSWORD are skipped",
		dump + "bob=secret\n": "line 3: the line is skipped, because a dump has no lines of NAME=PASSWORD",
		dump + `{"type":"USER_SCRAM_CREDENTIAL_RECORD",` + data: "line 3: the line is skipped, because its SCRAM record is not in the form of the dump",
	} {
		if users, notes, err := Read(strings.NewReader(content)); err != nil || len(users) != 1 || strings.Join(notes, "\n") != want {
			t.Errorf("%q: %v, %q, %v", content, users, notes, err)
		}
	}
}
