package clients

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTheProposedQuotaIsAShareOfAllThatItCovers(t *testing.T) {
	load := func(w *Watcher) {
		produce := func(user, id string, host, bytes int) {
			m := w.Meter(nil, user, []byte(id), fmt.Sprint("10.0.0.", host), 0)
			m.Request(int16(kmsg.Produce), bytes)
			m.Produced("orders", bytes)
		}
		for host := range 8 {
			produce("shop", "till", host, 4<<20)
			w.Meter(nil, "ops", []byte("probe"), fmt.Sprint("10.0.0.", host), 0).Request(int16(kmsg.Metadata), 20)
		}
		produce("shop", "", 8, 4<<20)
		produce("other", "till", 0, 4<<20)
	}
	got := map[string]int{}
	for _, c := range Merge([]Observation{observe(1, load), observe(2, load)}).Clients {
		got[c.Quota] = c.QuotaHosts
	}
	want := map[string]int{
		"millrace quota set --user shop --client-id till --produce 8MiB":   8,
		"millrace quota set --user shop --produce 9MiB":                    9,
		"millrace quota set --user other --client-id till --produce 1MiB":  1,
		"millrace quota set --user ops --client-id probe --request-time 8": 8,
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("got %v", got)
	}
}
