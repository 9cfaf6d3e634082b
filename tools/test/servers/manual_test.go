package servers

import (
	"strings"
	"testing"
)

func TestThePageHasAtMostTwelveCommands(t *testing.T) {
	n := 0
	for line := range strings.Lines(strings.Join(blocks("servers.md", ""), "\n")) {
		switch {
		case strings.HasPrefix(line, "NODE="):
		case strings.HasPrefix(line, "for "):
			n++
		default:
			n += 1 + strings.Count(line, " && ")
		}
	}
	if n == 0 || n > 12 {
		t.Errorf("the page has %d commands", n)
	}
}

// Each part builds on the cluster that the earlier ones have left.
func TestTheManualOnThreeServers(t *testing.T) {
	s := bootServers(t)
	for _, part := range []struct {
		name   string
		follow func(shell)
	}{{"setup", setUp}, {"backup", startCopy}, {"undo", undoMistakes}, {"standby", useStandby}, {"afterwards", renew}} {
		if !t.Run(part.name, func(t *testing.T) { part.follow(shell{t, s.names}) }) {
			return
		}
	}
}

const query = "promtool query instant http://localhost:9090 "

func setUp(s shell) {
	for _, block := range blocks("servers.md", "") {
		if strings.Contains(s.run(block), "WEAK  settings") {
			s.t.Error("doctor objects to the settings")
		}
	}
	s.want("millrace cluster status --check", `(?s)RELEASE(.*voter .* \d+\.\d+\.\d+\n){3}`)
	s.want("millrace topic describe bench", `bench +5 .* \d,\d,\d `)
	s.want("ps -o user= -C millrace", `^millrace\n$`)
	s.await(query+"'count(up == 1)'", `=> 6 `)
	s.await(query+`'count(count by (instance) (millrace_release))'`, `=> 3 `)
	s.await(query+`'count({topic="bench"})'`, `=> \d+ `)
	s.want("curl -s localhost:9090/api/v1/rules", "MillraceTargetsGone")
	s.want("! millrace topic list -b ${NODE[2]}", "uses TLS")
	s.want("! ssh -n ${NODE[2]} millrace topic list", "client.properties by themselves")
	s.want("scp -p /etc/millrace/client.properties ${NODE[2]}:/etc/millrace; ssh -n ${NODE[2]} millrace topic list", "bench")
	s.run("millrace topic delete bench")
}

// startCopy takes a backup, and rehearses its restore. The group billing has read some records of both topics.
func startCopy(s shell) {
	s.run(`millrace topic create orders --partitions 1
millrace topic create payments --partitions 1
millrace produce orders a b c
millrace produce payments x y z
millrace group reset-offsets billing --topic orders --topic payments --to 2 --execute
for n in 1 2 3; do ssh -n ${NODE[n]} systemctl stop millrace@$n & done; wait
for n in 1 2 3; do ssh -n ${NODE[n]} "cp -a /var/lib/millrace/node-$n /var/lib/millrace/copy && systemctl start millrace@$n" & done; wait`)
	s.await("millrace cluster status --check", "")

	// The copy inherits the node's variables, among them the advertised address of the original.
	s.want(`systemd-run --pipe --collect --uid millrace -p EnvironmentFile=/etc/millrace/node-1.env -E MILLRACE_RAFT_ADVERTISED_ADDR=${NODE[1]}:9192 \
  millrace raft-cluster --node-id 1 --certs /etc/millrace/certs --data-dir /var/lib/millrace/copy --kafka-port 19092 --admin-addr off \
  --raft-addr 0.0.0.0:19192 --peers 2@${NODE[2]}:19192,3@${NODE[3]}:19192 || echo "exit $?"`, `(?s)--raft-advertised-addr.*exit 2`)

	s.run(blocks("operations.md", "Rehearse a restore")[0])
	s.run("millrace topic create rehearsal --command-config backup.properties; millrace produce rehearsal r --command-config backup.properties")
	s.want("millrace topic list | grep -c rehearsal || true", `^0\n`)
	s.want(`for n in 1 2 3; do ssh -n ${NODE[n]} 'ss -Htnp dport = :9192 | grep -c pid=$(systemctl show -P MainPID millrace-copy), || true'; done`, `^0\n0\n0\n$`)
	s.run("millrace cluster status --check")
}

// restoreOrders deletes the topic, lets a producer create it again, and follows the recipe after the page's first advice. It returns
// what the mirror has said.
func restoreOrders(s shell, want string) (said string) {
	s.run("millrace topic delete orders; millrace topic create orders --partitions 1; millrace produce orders newer")
	s.run(blocks("undo.md", "Undo a mistake")[0])
	recipe := blocks("undo.md", "A deleted topic")
	said = s.run(recipe[0])
	s.run(recipe[1])
	s.await("millrace mirror status restore", `(?m)^orders +`)
	said += s.run(recipe[2])
	s.want("millrace consume orders --from start -e -f %v,", want)
	s.want("millrace group describe billing", `orders +0 +2 `)
	return said
}

func undoMistakes(s shell) {
	if said := restoreOrders(s, `^a,b,c,newer,`); !strings.Contains(said, "a topic of this name exists here") || strings.Contains(said, "--access") {
		s.t.Error("the mirror does not name the topic in its way, or advises --access")
	}

	s.run(blocks("undo.md", "A wrong reset")[0])
	s.want("millrace group describe billing", `(?s)orders +0 +2 .*payments +0 +2 `)

	s.run("millrace topic trim payments --before end") // as retention does
	recipe := blocks("undo.md", "A low retention")
	s.want(recipe[0], "deleted before")
	s.run(recipe[1])
	s.want("millrace consume payments-old --from start -e -f %v,", `^x,y,z,`)
	s.run("for n in 1 2 3; do ssh -n ${NODE[n]} systemctl stop millrace-copy & done; wait")
}

func useStandby(s shell) {
	s.run(`systemd-run --unit standby --uid millrace -p Type=notify millrace standalone --data-dir /var/lib/millrace/standby --secure \
  --certs /etc/millrace/certs --bind-addr 0.0.0.0 --kafka-port 29092 --admin-addr off
millrace user add admin --data-dir /var/lib/millrace/standby --client-file standby.properties
cp standby.properties backup.properties
cp /etc/millrace/client.properties cluster.properties`)
	const copied = "millrace consume orders --command-config standby.properties --from start -e -f %v,"
	recipe := blocks("undo.md", "A backup without a stop")
	s.run(recipe[0])
	s.await(copied, `^a,b,c,newer,`)
	s.await("millrace group describe billing --command-config standby.properties", `orders +0 +2 `)
	restoreOrders(s, `^a,b,c,newer,newer,`)
	s.run(recipe[1])
	s.await(copied, `^a,b,c,newer,newer,`)
	s.run("systemctl stop standby")
}

// renew replaces the certificates, as the end of docs/servers.md describes.
func renew(s shell) {
	const serial = "openssl s_client -connect ${NODE[3]}:9092 </dev/null 2>/dev/null | openssl x509 -noout -serial"
	before := strings.TrimSpace(s.run(serial))
	s.run("millrace setup ${NODE[@]}; for n in 1 2 3; do ssh ${NODE[n]} tar -xC /etc/millrace certs < setup/node-$n.tar; done")
	s.await("[ $("+serial+") != "+before+" ]", "")
	s.run("millrace topic list; millrace cluster status --check")
}
