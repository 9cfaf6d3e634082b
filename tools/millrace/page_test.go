package main

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"millrace/internal/testkit/must"
	"millrace/tools/millrace/cli"
)

// pageOf runs millrace page, and returns the status and the records of the topic t that it serves.
func pageOf(t *testing.T, args ...string) (body string, err error) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	printed, out := io.Pipe()
	root, ended := newRootCommand(), make(chan error, 1)
	root.SetArgs(append([]string{"page", "--port", "0"}, args...))
	root.SetOut(out)
	root.SetErr(io.Discard)
	go func() {
		ended <- root.ExecuteContext(ctx)
		_ = out.Close() // it cannot fail
	}()
	if address := bufio.NewScanner(printed); address.Scan() {
		for _, path := range []string{"page/status", "page/records?topic=t"} {
			resp := must.Get(http.Get(address.Text() + path))
			body += string(must.Get(io.ReadAll(resp.Body)))
			must.OK(t, resp.Body.Close())
		}
	}
	cancel()
	return body, <-ended
}

func TestPageNeverMixesTwoClusters(t *testing.T) {
	here, other := startLocalBroker(t, t.TempDir()), startLocalBroker(t, t.TempDir())
	runCommand(t, "topic", "create", "t", "--partitions", "2", "-b", here.kafka)
	runCommand(t, "topic", "create", "t", "--partitions", "3", "-b", other.kafka)
	const socket, client, noRecords = `"cluster":{`, `"client":`, `"hidden":"socket"`
	want := func(status, records string, args ...string) {
		t.Helper()
		if body, err := pageOf(t, args...); err != nil || !strings.Contains(body, status) || !strings.Contains(body, records) {
			t.Errorf("%v: %v, want %s and %s in %s", args, err, status, records, body)
		}
	}
	t.Setenv("MILLRACE_DATA_DIR", here.dir)
	want(socket, noRecords)
	want(socket, `"partitions":2,"first"`, "-b", here.kafka)
	want(client, `"partitions":3,"first"`, "-b", other.kafka)
	if _, err := pageOf(t, "-b", other.kafka, "--data-dir", here.dir); !cli.IsUsage(err) {
		t.Errorf("two clusters on the command line: %v", err)
	}
	t.Setenv("MILLRACE_BOOTSTRAP_SERVERS", other.kafka)
	want(socket, noRecords)
}
