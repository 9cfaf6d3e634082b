package watch

import (
	"strings"
	"testing"

	"millrace/broker/monitor/clients"
	"millrace/internal/testkit/must"
)

func TestClientsAreListedWithTheirErrorsAndQuotas(t *testing.T) {
	r := &clients.Report{Seconds: 5}
	for _, id := range []string{"back\x1b[31mfill", "b", "c", "refused", "other"} {
		r.Clients = append(r.Clients, clients.Row{
			Client: clients.Client{ClientID: id, User: "etl", Host: "10.0.0.7"}, Rates: clients.Rates{Out: 5e6}, Throttled: 0.5,
			Requests: []clients.Frequency{{Name: "Fetch", PerSecond: 12}}, Topics: []clients.Topic{{Name: "history"}}, Quota: "QUOTA",
		})
	}
	r.Clients[3].Errors = []clients.Frequency{{Name: "INVALID_RECORD", PerSecond: 2}}
	r.Clients[1].QuotaHosts = 8
	r.Clients[4].Topics[0].Name = "orders"
	keepClientsOf(r, []string{"history"})
	var out strings.Builder
	must.OK(t, writeClients(&out, r, nil, " -b broker"))
	text := strings.Join(strings.Fields(out.String()), " ")
	for want, times := range map[string]int{
		`1 back\x1b[31mfill etl 10.0.0.7 history 0.00 5.00 0.00 0.0 Fetch 0.0 50% 0%`: 1, "4 Requests/s: Fetch 12 Errors/s: INVALID_RECORD 2.0": 1,
		"To limit it: QUOTA -b broker": clientsExplained, "other": 0, "Clients on 8 hosts would share": 1, "hosts": 1,
	} {
		if strings.Count(text, want) != times {
			t.Errorf("not %d times %q in:\n%s", times, want, &out)
		}
	}
}
