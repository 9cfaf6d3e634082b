package main

import (
	"bytes"
	"context"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/broker"
	"millrace/broker/config"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/teardown"
	"millrace/internal/testkit/testcluster"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/security"
	"millrace/tools/millrace/server"
)

// authorizing starts a broker with an authorizer and returns what runs commands against it over its socket.
func authorizing(t *testing.T, more ...string) func(stdin string, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	dir := t.TempDir()
	settings := map[string]string{"millrace.wal.bytes": "67108864", "millrace.tail.ring.bytes": "33554432"}
	for _, name := range []string{"authorizer.class.name", "super.users"} {
		settings[name] = server.SecureDefaults[name]
	}
	for _, line := range more {
		name, value, _ := strings.Cut(line, "=")
		settings[name] = value
	}
	c, err := config.New(settings)
	if err != nil {
		t.Fatal(err)
	}
	testcluster.FixSpace(t)
	b, err := broker.Start(t.Context(), broker.Options{DataDir: dir, NodeID: 1, Config: c, Listeners: []config.Listener{{Name: "PLAINTEXT", Host: "127.0.0.1"}}})
	if err != nil {
		t.Fatal(err)
	}
	web := admin.New()
	teardown.Add(t, func() {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		if err := web.Close(ctx); err != nil {
			t.Error(err)
		}
		if err := b.Shutdown(ctx); err != nil {
			t.Error(err)
		}
	})
	web.Attach(b)
	web.AttachCluster(b.Operator())
	if err := web.ListenSocket(dir, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	return func(stdin string, args ...string) (string, string, error) {
		var out, errs bytes.Buffer
		root := newRootCommand()
		root.SetArgs(append(args, "--data-dir", dir))
		root.SetIn(strings.NewReader(stdin))
		root.SetOut(&out)
		root.SetErr(&errs)
		err := root.ExecuteContext(t.Context())
		return out.String(), errs.String(), err
	}
}

func TestUsersAndRightsAreGivenOverTheSocket(t *testing.T) {
	try := authorizing(t)
	run := func(args ...string) string {
		t.Helper()
		out, errs, err := try("", args...)
		if err != nil {
			t.Fatalf("millrace %s: %v\n%s", strings.Join(args, " "), err, errs)
		}
		return out
	}
	refused := func(want string, args ...string) {
		t.Helper()
		if out, _, err := try("", args...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("millrace %s: %v, want %s\n%s", strings.Join(args, " "), err, want, out)
		}
	}
	password := regexp.MustCompile(`^[a-z0-9]{20,30}\n$`)
	first := run("user", "add", "alice")
	if !password.MatchString(first) {
		t.Errorf("the password is %q", first)
	}
	refused("user password alice", "user", "add", "alice")
	if again := run("user", "password", "alice"); again == first || !password.MatchString(again) {
		t.Errorf("the new password is %q after %q", again, first)
	}
	if out, errs, err := try("secret\n", "user", "add", "bob", "--password-file", "-"); err != nil || out != "" || !strings.Contains(errs, "bob can authenticate") {
		t.Errorf("a given password: %v, printed %q and %q", err, out, errs)
	}
	var users []map[string]any
	decode(t, run("user", "list", "--json"), &users)
	if len(users) != 2 || users[0]["user"] != "alice" || users[0]["mechanisms"] != "SCRAM-SHA-256 SCRAM-SHA-512" {
		t.Errorf("users %v", users)
	}

	run("acl", "allow", "alice", "--produce", "orders")
	run("acl", "allow", "alice", "--consume", "logs-*", "--group", "billing", "--host", "10.0.0.1")
	run("acl", "deny", "alice", "--topic", "logs-secret")
	run("acl", "check", "alice", "--produce", "orders")
	refused("6 of 6 operations are denied", "acl", "check", "alice", "--produce", "payments", "--consume", "x", "--group", "y")
	refused("2 of 3 operations are denied", "acl", "check", "alice", "--consume", "logs-secret", "--group", "billing", "--host", "10.0.0.1")
	run("acl", "check", "alice", "--consume", "logs-web", "--group", "billing", "--host", "10.0.0.1")
	run("acl", "check", "admin", "--produce", "anything")
	all := run("acl", "check", "alice", "--host", "10.0.0.1")
	for _, want := range []string{`topic +orders +write, describe `, `topic +logs-\* +read`, `topic +logs-secret +not read, not write`, `group +billing +read`} {
		if !regexp.MustCompile(want).MatchString(all) {
			t.Errorf("no %s in\n%s", want, all)
		}
	}
	if out := run("acl", "delete", "alice", "--produce", "orders"); strings.Count(out, "orders") != 3 {
		t.Errorf("deleted\n%s", out)
	}
	refused("no ACL matches", "acl", "delete", "alice", "--produce", "orders")
	run("acl", "delete", "alice", "--all")
	if out := run("acl", "list"); strings.Contains(out, "alice") {
		t.Errorf("left:\n%s", out)
	}

	run("user", "disconnect", "bob")
	refused("unknown user", "user", "disconnect", "carol")
	if _, _, err := (shell{t, "localhost:1"}).try("", "user", "disconnect", "bob"); !cli.IsUsage(err) || !strings.Contains(err.Error(), "on the machine of any broker") {
		t.Errorf("a broker elsewhere: %v", err)
	}
	if out, errs, err := try("", "quota", "throttled"); err != nil || out != "" || !strings.Contains(errs, "no client is throttled") {
		t.Errorf("throttled clients over the socket: %v, %s%s", err, out, errs)
	}
	if out := run("user", "delete", "alice", "bob"); out != "deleted alice\ndeleted bob\n" {
		t.Errorf("delete: %q", out)
	}
	refused("no such user", "user", "delete", "alice")
	refused("no user alice", "user", "password", "alice")
	if out := run("cluster", "finalize"); !strings.Contains(out, "is in force already") {
		t.Errorf("finalize: %s", out)
	}
}

func TestUsersOfABrokerThatTakesOneMechanismAtATime(t *testing.T) {
	s := newShell(t)
	client := must.Get(kgo.NewClient(kgo.SeedBrokers(s.seeds)))
	defer client.Close()
	s.run("user", "add", "alice")
	if users := must.Get(security.DescribeUsers(t.Context(), client, "alice")); len(users) != 1 || len(users[0].CredentialInfos) != 2 {
		t.Errorf("the users are %+v", users)
	}
	s.run("user", "delete", "alice")
	if users := must.Get(security.DescribeUsers(t.Context(), client, "alice")); len(users) != 0 {
		t.Errorf("after the deletion the users are %+v", users)
	}
}
