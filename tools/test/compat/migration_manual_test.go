package compat

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// kafkaScripts are the scripts of Kafka's download that the manual uses, with their classes.
var kafkaScripts = map[string]string{
	"kafka-dump-log.sh":        "org.apache.kafka.tools.DumpLogSegments",
	"kafka-consumer-groups.sh": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
	"connect-mirror-maker.sh":  "org.apache.kafka.connect.mirror.MirrorMaker",
}

var shellBlock = regexp.MustCompile("(?s)```sh\n(.*?)```")

// reader runs the commands of docs/migrating.md in the working directory of a broker.
type reader struct {
	t       *testing.T
	prelude string
}

func newReader(t *testing.T, k *kafkaCluster, here *server) reader {
	bin := t.TempDir()
	must.OK(t, os.Symlink(binary(t), filepath.Join(bin, "millrace")))
	for script, class := range kafkaScripts {
		writeFile(t, filepath.Join(bin, script), fmt.Sprintf("#!/bin/sh\nexec java '%s' %s \"$@\"\n", strings.Join(k.java, "' '"), class))
	}
	return reader{t, fmt.Sprintf("cd %q; PATH=%q:$PATH KAFKA=%s KAFKA_DATA=%q MILLRACE=%s\n", here.dir, bin, k.nodes[0].outer, k.nodes[0].logs(), here.addr)}
}

// script returns the nth block of commands below a heading.
func (r reader) script(heading string, n int) string {
	r.t.Helper()
	page, err := os.ReadFile("../../../docs/migrating.md")
	must.OK(r.t, err)
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := shellBlock.FindAllStringSubmatch(section, -1)
	if n >= len(blocks) {
		r.t.Fatalf("the section %q has %d blocks of commands", heading, len(blocks))
	}
	return r.prelude + blocks[n][1]
}

// follow runs a block of commands, which must print the texts.
func (r reader) follow(heading string, n int, texts ...string) string {
	r.t.Helper()
	out := Run(r.t, javaRun, nil, "", "bash", "-euc", r.script(heading, n))
	r.t.Logf("%s\n%s", heading, out)
	for _, text := range texts {
		if !strings.Contains(out, text) {
			r.t.Fatalf("%s: %q is not in the output", heading, text)
		}
	}
	return out
}

// securedKafka starts one broker with TLS, SCRAM and ACLs, whose certificate is that of here. The user mirror has the permissions
// that the manual lists, alice may use the topic orders, and operator may change the cluster.
func securedKafka(t *testing.T, here *secured) *kafkaCluster {
	k := newKafka(t, java(t), 1, "SASL_SSL", "ssl.keystore.type=PEM", "ssl.keystore.location="+filepath.Join(here.certs, "localhost.pem"),
		"sasl.enabled.mechanisms=SCRAM-SHA-512", "listener.name.outer.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
	for _, user := range []string{"mirror", "alice", "operator"} {
		altered, err := k.admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha512, Iterations: 8192, Password: user + "-secret"}})
		must.OK(t, err)
		must.OK(t, altered.Error())
	}
	allow := func(user string) *kadm.ACLBuilder {
		return kadm.NewACLs().Allow("User:" + user).AllowHosts().ResourcePatternType(kadm.ACLPatternLiteral)
	}
	for _, acls := range []*kadm.ACLBuilder{
		allow("mirror").Topics("*").Operations(kadm.OpRead, kadm.OpWrite, kadm.OpDescribeConfigs),
		allow("mirror").Groups("*").Clusters().Operations(kadm.OpDescribe, kadm.OpDescribeConfigs),
		allow("mirror").TransactionalIDs("*").Operations(kadm.OpDescribe),
		allow("mirror").Groups("billing").Operations(kadm.OpRead), // for the way back
		allow("operator").Clusters().Operations(kadm.OpAlter),
		allow("alice").Topics("orders").Groups("billing").Operations(kadm.OpRead),
		allow("alice").Topics("orders").Operations(kadm.OpWrite),
	} {
		_, err := k.admin.CreateACLs(t.Context(), acls)
		must.OK(t, err)
	}
	settings, err := os.ReadFile(here.clientFile("mirror", "mirror-secret", "SCRAM-SHA-512"))
	must.OK(t, err)
	writeFile(t, filepath.Join(here.dir, "kafka.properties"), string(settings))
	return k
}

// commandMirrorOverTLS runs the commands as the imported users do from another machine.
func commandMirrorOverTLS(t *testing.T, k *kafkaCluster, here *secured) {
	as := func(user string, args ...string) []string {
		return slices.Concat([]string{"mirror"}, args, []string{"--command-config", here.clientFile(user, user+"-secret", "SCRAM-SHA-512"), "-b", here.addr})
	}
	for _, args := range [][]string{as("alice", "status", "old"), as("mirror", "stop", "old")} {
		if _, err := tryMillrace(t, args...); err == nil || !strings.Contains(err.Error(), "needs the permission") {
			t.Errorf("%v: %v", args, err)
		}
	}
	millrace(t, as("operator", "start", "old", "--from", k.nodes[0].outer, "--from-config", filepath.Join(here.dir, "kafka.properties"), "--max-rate", "1MiB/s")...)
	if out := millrace(t, as("mirror", "status", "old", "--json")...); !strings.Contains(out, "1048576") || strings.Contains(out, "secret") {
		t.Errorf("the status is %s", out)
	}
	if out := millrace(t, "mirror", "start", "limited", "--dry-run", "--from", k.nodes[0].outer, "--from-config", here.clientFile("alice", "alice-secret", "SCRAM-SHA-512"),
		"--data-dir", filepath.Join(here.dir, "data")); !strings.Contains(out, "may hide groups") {
		t.Errorf("the dry run of a user without Describe on the cluster prints %s", out)
	}
}

func TestMigratingFromKafkaAsTheManualSays(t *testing.T) {
	here := newSecured(t, smallNode...)
	k := securedKafka(t, here)
	manual, m := newReader(t, k, here.server), newTarget(t, here.server)
	k.create(t, "orders", 1)
	millrace(t, "produce", "orders", "a", "b", "c", "-b", k.addr)
	millrace(t, "consume", "orders", "--group", "billing", "--from-beginning", "-n", "2", "-b", k.addr)

	if out := manual.follow("1. Check", 0, "1 topic", "1 group", "alice"); strings.Contains(out, "denies") {
		t.Error("the manual lists too few permissions")
	}
	manual.follow("2. Import the users", 0, "imported alice")
	manual.follow("3. Copy", 0, "orders")
	m.awaitStatus("billing")

	alice := []string{"--command-config", here.clientFile("alice", "alice-secret", "SCRAM-SHA-512"), "-b", here.addr}
	eventually.Within(t, patience, "alice's ACLs", func(context.Context) error {
		_, err := tryMillrace(t, append([]string{"produce", "orders", "forwarded"}, alice...)...)
		return err
	})
	consume := func(n int, want string) {
		t.Helper()
		if got := millrace(t, append([]string{"consume", "orders", "--group", "billing", "-n", fmt.Sprint(n)}, alice...)...); got != want {
			t.Fatalf("the group read %q instead of %q", got, want)
		}
	}
	consume(2, "c\nforwarded\n")
	if all := records(t, k.addr, "orders", kgo.ReadCommitted()); len(all) != 4 {
		t.Fatalf("the source has %d records", len(all))
	}

	commandMirrorOverTLS(t, k, here)

	manual.follow("5. Switch", 0, "No record was lost", "switched")
	millrace(t, append([]string{"produce", "orders", "new"}, alice...)...)
	manual.follow("The way back before the switch", 0)
	offsets, err := k.admin.FetchOffsets(t.Context(), "billing")
	if at, _ := offsets.Lookup("orders", 0); err != nil || at.At != 4 {
		t.Errorf("after the way back the group is at %d: %v", at.At, err)
	}
	manual.follow("5. Switch", 1, "stopped")
	consume(1, "new\n")
}
