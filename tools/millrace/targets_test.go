package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"

	"millrace/broker"
	"millrace/broker/config"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/teardown"
	"millrace/internal/testkit/testcluster"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
)

// localBroker is a standalone broker with a socket and an admin address, as the server starts it.
type localBroker struct {
	dir, kafka, admin string
	stop              func()
}

func startLocalBroker(t *testing.T, dirs ...string) localBroker {
	t.Helper()
	settings := map[string]string{"millrace.wal.bytes": "134217728", "millrace.tail.ring.bytes": "33554432", "log.dirs": strings.Join(dirs, ",")}
	conf, err := config.New(settings)
	must.OK(t, err)
	testcluster.FixSpace(t)
	b, err := broker.Start(t.Context(), broker.Options{
		DataDir: dirs[0], MoreDirs: dirs[1:], NodeID: 1, Config: conf, Listeners: []config.Listener{{Name: "PLAINTEXT", Host: "127.0.0.1"}},
	})
	must.OK(t, err)
	web := admin.New()
	stop := sync.OnceFunc(func() { must.OK(t, errors.Join(web.Close(context.Background()), b.Shutdown(context.Background()))) })
	teardown.Add(t, stop)
	web.Attach(b)
	web.AttachVerifier(b)
	web.AttachCluster(b.Operator())
	must.OK(t, errors.Join(web.Listen("127.0.0.1:0", false), web.ListenSocket(dirs[0], slog.New(slog.DiscardHandler))))
	return localBroker{dirs[0], b.Addr().String(), web.Addr().String(), stop}
}

// tryCommand runs a command line as it is given.
func tryCommand(t *testing.T, args ...string) (stdout, stderr string, err error) {
	var out, errs bytes.Buffer
	root := newRootCommand()
	root.SetArgs(args)
	root.SetOut(&out)
	root.SetErr(&errs)
	err = root.ExecuteContext(t.Context())
	return out.String(), errs.String(), err
}

func runCommand(t *testing.T, args ...string) string {
	t.Helper()
	out, errs, err := tryCommand(t, args...)
	if err != nil {
		t.Fatalf("millrace %s: %v\n%s", strings.Join(args, " "), err, errs)
	}
	return out
}

func TestTheCommandLineChoosesTheBrokerBeforeTheEnvironment(t *testing.T) {
	named, other := startLocalBroker(t, t.TempDir()), startLocalBroker(t, t.TempDir())
	t.Setenv("MILLRACE_BOOTSTRAP_SERVERS", other.kafka)
	t.Setenv("MILLRACE_COMMAND_CONFIG", settingsFile(t, "bootstrap.servers="+other.kafka))
	t.Setenv("MILLRACE_ADMIN_ADDR", other.admin)
	t.Setenv("MILLRACE_DATA_DIR", other.dir)

	runCommand(t, "user", "add", "by-dir", "--data-dir", named.dir)
	runCommand(t, "user", "add", "by-address", "-b", named.kafka)
	if _, said, err := tryCommand(t, "user", "add", "by-both", "-b", named.kafka, "--data-dir", named.dir); err != nil || strings.Contains(said, "note:") {
		t.Errorf("two names of one broker: %v, %s", err, said)
	}
	for _, args := range [][]string{
		{"user", "add", "refused", "-b", other.kafka, "--data-dir", named.dir},
		{"user", "disconnect", "by-dir", "-b", named.kafka},
	} {
		if _, _, err := tryCommand(t, args...); !cli.IsUsage(err) {
			t.Errorf("%s: %v", args, err)
		}
	}
	if got := runCommand(t, "user", "list", "--data-dir", named.dir); strings.Count(got, "by-") != 3 || strings.Contains(got, "refused") {
		t.Errorf("the named broker has:\n%s", got)
	}
	if got := runCommand(t, "user", "list"); strings.Count(got, "\n") != 1 {
		t.Errorf("the broker of the environment has:\n%s", got)
	}

	for want, args := range map[string][]string{
		"--bootstrap-servers is used":   {"user", "list", "-b", other.kafka, "--data-dir", t.TempDir()},
		"--data-dir is used":            {"quota", "throttled", "--admin-addr", other.admin, "--data-dir", named.dir},
		"are not used here":             {"user", "disconnect", "by-dir", "-b", other.kafka, "--data-dir", named.dir},
		"instead of bootstrap.servers ": {"topic", "list", "--command-config", settingsFile(t, "bootstrap.servers="+named.kafka)},
	} {
		if _, said, err := tryCommand(t, args...); err != nil || !strings.Contains(said, want) {
			t.Errorf("%s: %v, %s", args, err, said)
		}
	}
}

func TestTheCommandLineChoosesTheClusterBeforeTheEnvironment(t *testing.T) {
	node := func(cluster string) (dir string, f *fakeAdmin) {
		s := three()
		s.ClusterID = cluster
		dir, f = t.TempDir(), newFakeAdmin(t, s)
		folder := must.Get(os.Open(dir)) // the path of a socket is short
		defer func() { _ = folder.Close() }()
		socket := httptest.NewUnstartedServer(http.HandlerFunc(f.serve))
		must.OK(t, socket.Listener.Close())
		l := must.Get(net.ListenUnix("unix", &net.UnixAddr{Name: fmt.Sprintf("/proc/self/fd/%d/%s", folder.Fd(), admin.SocketName)}))
		l.SetUnlinkOnClose(false)
		socket.Listener = l
		socket.Start()
		t.Cleanup(socket.Close)
		return dir, f
	}
	namedDir, named := node("named")
	otherDir, other := node("other")
	t.Setenv("MILLRACE_ADMIN_ADDR", other.URL)
	t.Setenv("MILLRACE_DATA_DIR", otherDir)
	for _, flags := range [][]string{{"--data-dir", namedDir}, {"--admin-addr", named.URL}, {"--data-dir", namedDir, "--admin-addr", named.URL}} {
		if out := runCommand(t, append([]string{"cluster", "status"}, flags...)...); !strings.HasPrefix(out, "cluster named,") {
			t.Errorf("%s:\n%s", flags, out)
		}
	}
	if _, _, err := tryCommand(t, "cluster", "finalize", "--data-dir", namedDir, "--admin-addr", other.URL); !cli.IsUsage(err) {
		t.Errorf("flags for two clusters: %v", err)
	}
	named.Close()
	if out, _, err := tryCommand(t, "cluster", "status", "--admin-addr", named.URL); err == nil {
		t.Errorf("the node of the environment has answered for one that is down:\n%s", out)
	}
}

func TestFlagsThatContradictEachOtherAreRefused(t *testing.T) {
	s := newShell(t)
	for _, args := range []string{"produce a x --json --format text", "consume a --from-beginning --from end"} {
		if _, _, err := s.try("", strings.Fields(args)...); !cli.IsUsage(err) || !strings.Contains(err.Error(), "differ") {
			t.Errorf("%s: %v", args, err)
		}
	}
}

func TestTheNodesOfMakeClusterAreFound(t *testing.T) {
	t.Chdir(t.TempDir())
	startLocalBroker(t, "data/cluster/node-1")
	runCommand(t, "user", "list")
}
