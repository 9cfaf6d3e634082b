package main

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"millrace/internal/testkit/eventually"
)

// following is a consume that runs beside a test. It collects the records and the notices.
type following struct {
	t     *testing.T
	ended chan error
	mu    sync.Mutex
	text  strings.Builder
}

func (f *following) Write(b []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.text.Write(b)
}

func (s shell) follow(args ...string) *following {
	f, root := &following{t: s.t, ended: make(chan error, 1)}, newRootCommand()
	root.SetArgs(slices.Concat([]string{"consume", "--bootstrap-servers", s.seeds}, args))
	root.SetOut(f)
	root.SetErr(f)
	go func() { f.ended <- root.ExecuteContext(s.t.Context()) }()
	return f
}

func (f *following) await(text string) {
	f.t.Helper()
	eventually.True(f.t, "the output "+text, func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return strings.Contains(f.text.String(), text)
	})
}

func TestConsumeFollowsItsTopics(t *testing.T) {
	if testing.Short() {
		t.Skip("it waits for several looks at the metadata")
	}
	t.Parallel()
	for _, args := range []string{"t-*", "t-* --group g", "t-* t-b"} {
		t.Run(args, func(t *testing.T) {
			t.Parallel()
			s := newShell(t)
			s.run("topic", "create", "t-a", "t-b", "t-c", "-r", "1", "-p", "1")
			s.run("produce", "t-a", "first")
			f := s.follow(strings.Fields(args + " --from start")...)
			f.await("first")
			s.run("topic", "delete", "t-c")
			f.await("note: the topic t-c was deleted")
			s.run("topic", "add-partitions", "t-b", "--partitions", "2")
			s.run("produce", "t-b", "-p", "1", "added")
			f.await("added")
			s.run("topic", "delete", "t-a", "t-b")
			want := "all topics that were being read are deleted"
			if strings.HasSuffix(args, "t-b") {
				want = "the topic t-b was deleted"
			}
			if err := <-f.ended; err == nil || err.Error() != want {
				t.Errorf("it ended with %v", err)
			}
		})
	}
}
