package admin

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/config"
	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
	"millrace/tools/millrace/internal/records"
)

// recordsURL selects the record of ProduceN, whose value in base64 is recordText.
const recordsURL, recordText = "/page/records?topic=t", "dmFsdWUgMA=="

// ask passes a request of a browser on this machine to a handler, after change has seen it.
func ask(t *testing.T, h http.Handler, path string, change func(*http.Request)) string {
	req, got := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://127.0.0.1:9644"+path, nil), httptest.NewRecorder()
	req.RemoteAddr = "127.0.0.1:50000"
	req.Header.Set("Sec-Fetch-Site", "same-origin")
	if change != nil {
		change(req)
	}
	h.ServeHTTP(got, req)
	return fmt.Sprint(got.Code, " ", got.Body)
}

func TestRecordsOnThePage(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b, records.ClientOptions()...)
	testcluster.ProduceN(t, c, "t", 0, 1)
	reader := records.NewReader(c, nil)
	start := func(protected bool, reader *records.Reader) *Server {
		s := New()
		s.AllowHosts("*")
		must.OK(t, s.Listen("127.0.0.1:0", protected))
		t.Cleanup(func() { _ = s.Close(t.Context()) })
		if reader != nil {
			s.ServeRecords(reader)
		}
		s.Attach(b)
		return s
	}
	want := func(what, got, text string) {
		t.Helper()
		if !strings.Contains(got, text) || text != recordText && strings.Contains(got, recordText) {
			t.Errorf("%s: %s, want %s", what, got, text)
		}
	}
	s := start(false, reader)
	address := s.tcp.http.Handler
	want("without the flag", ask(t, start(false, nil).tcp.http.Handler, recordsURL, nil), `"hidden":"off"`)
	want("with an authorizer", ask(t, start(true, reader).tcp.http.Handler, recordsURL, nil), "403 ")
	for _, host := range []string{"127.0.0.1:9644", "LOCALHOST", "[::1]:9644"} {
		want(host, ask(t, address, recordsURL, func(r *http.Request) { r.Host = host }), recordText)
	}
	for what, change := range map[string]func(*http.Request){
		"another machine": func(r *http.Request) { r.RemoteAddr = "192.0.2.1:50000" },
		"a public name":   func(r *http.Request) { r.Host = "kafka.example.com" },
		"a short name":    func(r *http.Request) { r.Host = "node1:9644" },
		"an address":      func(r *http.Request) { r.Host = "192.0.2.1:9644" },
		"X-Forwarded-For": func(r *http.Request) { r.Header.Set("X-Forwarded-For", "127.0.0.1") },
		"Forwarded":       func(r *http.Request) { r.Header.Set("Forwarded", "") },
		"Via":             func(r *http.Request) { r.Header.Set("Via", "1.1 proxy") },
		"X-Real-IP":       func(r *http.Request) { r.Header.Set("X-Real-IP", "192.0.2.1") },
		"HTTP/1.0":        func(r *http.Request) { r.ProtoMinor = 0 },
		"another site":    func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") },
	} {
		want(what, ask(t, address, recordsURL, change), `"hidden":"remote"`)
	}
	for _, query := range []string{"rows=0", "rows=101", "from=-1", "time=x", "before=1..2", "after=", "from=1&time=1", "partition=2-1", "partition=0-500"} {
		want(query, ask(t, address, recordsURL+"&"+query, nil), "400 ")
	}
	want("a text", ask(t, address, recordsURL+"&q=k0", nil), recordText)
	want("another text", ask(t, address, recordsURL+"&q=k1", nil), `"records":[]`)
	want("dead letters", ask(t, address, recordsURL+"&letters="+groupID("g"), nil), `"records":[]`)

	dir := t.TempDir()
	must.OK(t, s.ListenSocket(dir, slog.New(slog.DiscardHandler)))
	for from, text := range map[PageSources]string{{Dir: dir}: `"hidden":"socket"`, {Dir: dir, Records: reader}: recordText, {Records: reader}: recordText} {
		proxy, root := PageProxy(from)
		want("millrace page", ask(t, proxy.Handler, root+recordsURL[1:], nil), text)
		want("its topics", ask(t, proxy.Handler, root+"page/topics", nil), `"name":"t"`)
		want("without its secret", ask(t, proxy.Handler, recordsURL, nil), "403 ")
	}
}

func TestThePageTellsWhyDeadLettersAreDropped(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "dlq.closed", 1)
	testcluster.CreateTopic(t, c, "dlq.open", 1, config.TakesDeadLetters, "true")
	for topic, want := range map[string]string{
		"": "", "dlq.open": "", "jobs": "does not begin with dlq.", "dlq.missing": "does not exist", "dlq.closed": "lacks",
	} {
		testcluster.AlterResource(t, c, kmsg.ConfigResourceTypeGroupConfig, "queue", map[string]string{config.DeadLetterTopic: topic}, errcode.None)
		got := must.Get(deadLettersOf(t.Context(), b, "queue"))
		if got.Topic != topic || got.DeliveryLimit != "5" || !strings.Contains(got.Dropped, want) || (got.Dropped == "") != (want == "") {
			t.Errorf("%q: %+v", topic, got)
		}
	}
}
