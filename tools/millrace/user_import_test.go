package main

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"millrace/broker/security/auth"
)

func dumpedUser(t *testing.T, name string, keyBytes int) string {
	t.Helper()
	salted, err := auth.Salt(auth.SHA256, "secret", rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := salted.Credential()
	data, _ := json.Marshal(map[string]any{"name": name, "mechanism": 1, "salt": c.Salt, "storedKey": c.StoredKey[:keyBytes], "serverKey": c.ServerKey, "iterations": c.Iterations})
	return fmt.Sprintf(`| offset: 1 payload: {"type":"USER_SCRAM_CREDENTIAL_RECORD","version":0,"data":%s}`+"\n", data)
}

func TestUsersAreImported(t *testing.T) {
	s := newRealShell(t)
	for _, step := range []struct{ input, flag, want, users string }{
		{"alice=a\n", "--dry-run", "would import alice", "USER MECHANISMS"},
		{"alice=a\n", "", "imported alice", "alice SCRAM-SHA-256 SCRAM-SHA-512"},
		{dumpedUser(t, "alice", 32), "", "kept alice", "alice SCRAM-SHA-256 SCRAM-SHA-512"},
		{dumpedUser(t, "alice", 32), "--replace", "imported alice", "alice SCRAM-SHA-256"},
		{dumpedUser(t, "bob", 31), "", "32 bytes each", "alice SCRAM-SHA-256"},
	} {
		out, _, err := s.try(step.input, strings.Fields("user import - "+step.flag)...)
		if !strings.Contains(fmt.Sprint(out, err), step.want) {
			t.Errorf("%s%v; want %s", out, err, step.want)
		}
		if users := strings.Join(strings.Fields(s.run("user", "list")), " "); !strings.HasSuffix(users, step.users) {
			t.Errorf("after %q: %s", step.want, users)
		}
	}
}
