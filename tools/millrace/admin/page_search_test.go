package admin

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/broker/config"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
	"millrace/tools/millrace/internal/records"
	"millrace/tools/millrace/internal/schemas"
)

func TestRecordFilter(t *testing.T) {
	const key, value = "customer-71", `{"status":"SHIPPED","name":"M\u00fcller \ud83d\udc4d","city":"KÖLN"}` + "\xff\\u00"
	for text, want := range map[string]bool{
		"shipped": true, " shipped ": true, "MÜLLER 👍": true, `m\u00FCller`: true, `\u00f`: true, "köln": true, "Customer-7": true, "\ufffd": false, "sent": false,
		`"status": "shipped"`: true, `{  "status": "SHIPPED",  "name": "Mü`: true, `"status": "SHIP PED"`: false, `, "name`: false,
	} {
		if recordFilter(newSearch(text), false, "")([]byte(key), []byte(value), nil) != want {
			t.Errorf("the text %q: want %t", text, want)
		}
	}
	for text, want := range map[string]bool{key: true, " " + key: true, "customer-7": false, "CUSTOMER-71": false, "SHIPPED": false} {
		if recordFilter(newSearch(text), true, "")([]byte(key), []byte(value), nil) != want {
			t.Errorf("the key %q: want %t", text, want)
		}
	}
}

func TestWhereASearchHits(t *testing.T) {
	for _, c := range []struct {
		text, data string
		want       int
	}{
		{"END", `M\u00fcller İ \ud83d\udc4d the end`, 32},
		{"de ad", "\x00\xde\xad", 1},
		{"0xDEAD", "\x00\xde\xad", 1},
		{"00dead01", "\xff\x00\xde\xad\x01", 1},
		{"07", "\x07", 0},
		{"1234", "\x00\x12\x34", -1},
		{"41 42", "AB", -1},
	} {
		if got := newSearch(c.text).index([]byte(c.data)); got != c.want {
			t.Errorf("%q in %q: %d, want %d", c.text, c.data, got, c.want)
		}
	}
	if !newSearch("00 ff").isKey([]byte{0, 255}) || newSearch("41").isKey([]byte("A")) || newSearch("key").isKey(nil) {
		t.Error("hex must stand for a binary key, and for no other")
	}
}

func TestPositionsSchemasAndTransactionsOnThePage(t *testing.T) {
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"schema": %q}`, `{"type": "enum", "name": "Status", "symbols": ["NEW", "SHIPPED"]}`)
	}))
	defer mock.Close()
	var options schemas.Options
	must.OK(t, options.Flags().Set("schema-registry", mock.URL))
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b, records.ClientOptions()...)
	testcluster.CreateTopic(t, c, "t", 1)
	for i, symbol := range []byte{0, 2, 4} {
		data, at := []byte{0, 0, 0, 0, 7, symbol}, time.Now().Add(time.Duration(i-3)*time.Hour)
		must.OK(t, c.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: data, Value: data, Timestamp: at}).FirstErr())
	}
	open := testcluster.Client(t, b, kgo.TransactionalID("payments-1"))
	must.OK(t, open.BeginTransaction())
	must.OK(t, open.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())

	proxy, root := PageProxy(PageSources{Records: records.NewReader(c, must.Get(options.Open(config.Sources{})))})
	shipped := `"schema":{"id":7,"type":"Avro","name":"Status","json":{"data":"` + base64.StdEncoding.EncodeToString([]byte(`"SHIPPED"`))
	for query, c := range map[string]struct {
		rows int
		text string
	}{
		"":                   {3, `"id":"payments-1","partition":0,"offset":3}`},
		"q=shipped":          {1, shipped},
		"q=SHIPPED&key=1":    {1, shipped},
		"q=SHIP&key=1":       {0, `"undecoded":"it does not fit`},
		"back=1":             {1, `"error":"it does not fit the schema: an enum has no such symbol"`},
		"back=10":            {3, shipped},
		"at=2h30m":           {2, shipped},
		"at=@1&zone=Nowhere": {3, shipped},
		"at=soon":            {0, "is no offset and no time"},
		"at=1h&back=1":       {0, "exclude each other"},
		"at=" + url.QueryEscape("2020-01-31 12:00 UTC"): {3, shipped},
	} {
		got := ask(t, proxy.Handler, root+recordsURL[1:]+"&"+query, nil)
		if strings.Count(got, `"header_count"`) != c.rows || !strings.Contains(got, c.text) {
			t.Errorf("%s: %s, want %+v", query, got, c)
		}
	}
}
