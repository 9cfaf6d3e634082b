package main

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
	"millrace/tools/millrace/bench"
)

func TestDescribeNamesThePromiseOfEachTopic(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir(), testcluster.With(t, "log.write.caching", "true"))
	s := shell{t, b.Addr().String()}
	for topic, c := range map[string]struct{ settings, want string }{
		"inherits": {"", "cached"},
		"off":      {"--config write.caching=false --config flush.messages=1000", "flushed"},
		"each":     {"--config flush.messages=1", "flushed"},
		"both":     {"--config flush.messages=1 --config write.caching=true", "cached"},
	} {
		s.run(strings.Fields("topic create " + topic + " " + c.settings)...)
		var rows []struct{ Promise string }
		if decode(t, s.run("topic", "describe", topic, "--json"), &rows); len(rows) != 1 || rows[0].Promise != c.want {
			t.Errorf("%s: %+v, want %s", topic, rows, c.want)
		}
	}
}

func TestBenchSaysWhichPromiseItHasMeasured(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	s := shell{t, b.Addr().String()}
	const brief = "bench --duration 50ms --warmup 0 -c 1 --explain=false "
	for _, c := range []struct{ flags, promise, durability string }{
		{"-t a", "flushed", "D2"},
		{"-t b --write-caching", "cached", "D1"},
		{"-t b", "cached", "D1"},
		{"-t b --acks 0", "not acknowledged", "D0"},
	} {
		var out string
		eventually.NoError(t, "a run that sends a record", func() (err error) { // on a busy machine, a brief one can end before that
			out, _, err = s.try("", strings.Fields(brief+c.flags+" --json -")...)
			return err
		})
		var r bench.Report
		decode(t, out, &r)
		var text strings.Builder
		if err := r.WriteText(&text); err != nil || r.Promise != c.promise || r.Durability != c.durability || !strings.Contains(text.String(), "records "+c.promise+"\n") {
			t.Errorf("%s: %q and %q (%v), in:\n%s", c.flags, r.Promise, r.Durability, err, &text)
		}
	}
	if _, _, err := s.try("", strings.Fields(brief+"-t a --write-caching")...); err == nil || !strings.Contains(err.Error(), "name another topic") {
		t.Errorf("--write-caching on a topic that flushes first: %v", err)
	}
}

func TestThePageKnowsWhetherATopicCaches(t *testing.T) {
	b := startLocalBroker(t, t.TempDir())
	for _, on := range []string{"true", "false"} {
		runCommand(t, "topic", "create", on, "--config", "write.caching="+on, "-b", b.kafka)
		resp := must.Get(http.Get("http://" + strings.TrimPrefix(b.admin, "http://") + "/page/topic?name=" + on))
		body := string(must.Get(io.ReadAll(resp.Body)))
		must.OK(t, resp.Body.Close())
		if !strings.Contains(body, `"write_caching":`+on) {
			t.Errorf("with write.caching=%s: %s", on, body)
		}
	}
}
