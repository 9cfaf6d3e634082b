package setup

import (
	"archive/tar"
	"bytes"
	"context"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/internal/testkit/must"
)

// unpack returns the files of an archive, all of which only root and a group may read.
func unpack(t *testing.T, dir, name, group string) map[string]string {
	files, r := map[string]string{}, tar.NewReader(bytes.NewReader(must.Get(os.ReadFile(filepath.Join(dir, name)))))
	for h, err := r.Next(); err != io.EOF; h, err = r.Next() {
		if must.OK(t, err); h.Gname != group || h.Mode != 0o640 {
			t.Errorf("%s has the group %s and the mode %o", h.Name, h.Gname, h.Mode)
		}
		files[h.Name] = string(must.Get(io.ReadAll(r)))
	}
	return files
}

func TestANodeGetsOnlyItsOwnKeysAndASecondRunKeepsTheTrust(t *testing.T) {
	dir, hosts := t.TempDir(), []string{"a.example", "b.example", "2001:db8::3", "d.example"}
	must.OK(t, Write(dir, hosts[:3], time.Now(), time.Hour))
	before := unpack(t, dir, NodeArchive(2), "millrace")
	want := []string{"certs/b.example.cluster.pem", "certs/b.example.pem", "certs/ca.pem", "certs/cluster-ca.pem", "metrics-token", "node-2.env"}
	if got := slices.Sorted(maps.Keys(before)); !slices.Equal(got, want) {
		t.Errorf("node 2 gets %v", got)
	}
	must.OK(t, Write(dir, hosts, time.Now(), time.Hour))
	for name, text := range unpack(t, dir, NodeArchive(2), "millrace") {
		if renewed := text != before[name]; renewed != strings.Contains(name, "b.example") {
			t.Errorf("%s has changed: %t", name, renewed)
		}
	}
	if env := unpack(t, dir, NodeArchive(4), "millrace")["node-4.env"]; !strings.Contains(env, ",3@[2001:db8::3]:9192\nMILLRACE_JOIN=true\n") {
		t.Errorf("node 4 has:\n%s", env)
	}
	prometheus := unpack(t, dir, PrometheusArchive, "prometheus")
	if token := prometheus["millrace-token"]; token != before[tokenName] || strings.Contains(token, "\n") || strings.Count(prometheus["prometheus.yml"], `:9644"`) != 8 {
		t.Errorf("Prometheus has the token %q and:\n%s", token, prometheus["prometheus.yml"])
	}
}

func TestNamesThatCannotFormAClusterAreRefused(t *testing.T) {
	for _, hosts := range []string{"a,b", "a,b,A", "a,b,localhost", "a,b,0.0.0.0", "a,b,*.c", "a,b,c:9092", "a,b,root@c", "a,b,"} {
		if CheckHosts(strings.Split(hosts, ",")) == nil {
			t.Errorf("%s is accepted", hosts)
		}
	}
	must.OK(t, CheckHosts([]string{"a", "b.example", "192.0.2.3"}))
}

func TestReviewNamesNewCAsChangedHostsAndTypos(t *testing.T) {
	dir := t.TempDir()
	review := func(hosts ...string) string {
		notes, err := Review(t.Context(), dir, hosts, func(_ context.Context, host string) ([]string, error) {
			if host == "typo" {
				return nil, os.ErrNotExist
			}
			return []string{"192.0.2.1"}, nil
		})
		if err != nil {
			return "refused: " + err.Error()
		}
		must.OK(t, Write(dir, hosts, time.Now(), time.Hour))
		return strings.Join(notes, "; ")
	}
	for _, run := range []struct{ hosts, want string }{
		{"a b typo", "has new CAs.*; this machine cannot resolve typo"},
		{"a b c", "^node 3 was typo and is now c[^;]*$"},
		{"b a c", "^refused: b is node 2 .* order a b c$"},
		{"a b c d", "^$"},
		{"a b c d e_1", "^refused: Java clients cannot connect to e_1"},
	} {
		if got := review(strings.Fields(run.hosts)...); !regexp.MustCompile(run.want).MatchString(got) {
			t.Errorf("%s: %q does not match %q", run.hosts, got, run.want)
		}
	}
}
