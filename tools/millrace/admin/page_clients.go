package admin

import (
	"context"
	"net/url"
	"slices"

	"millrace/broker/monitor/clients"
)

var clientTable = table[clients.Row, clients.Row]{
	matches: func(c *clients.Row, search string) bool {
		return contains(c.ClientID, search) || contains(c.User, search) || contains(c.Host, search) ||
			slices.ContainsFunc(c.Topics, func(t clients.Topic) bool { return contains(t.Name, search) })
	},
	orders: map[string]func(a, b *clients.Row) int{
		"client":   by(func(c *clients.Row) string { return c.ClientID }),
		"load":     by(func(c *clients.Row) float64 { return c.Load }),
		"in":       by(func(c *clients.Row) float64 { return c.In }),
		"out":      by(func(c *clients.Row) float64 { return c.Out }),
		"disk":     by(func(c *clients.Row) float64 { return c.Disk }),
		"requests": by(func(c *clients.Row) float64 { return c.RequestsPerSecond }),
		"errors":   by(func(c *clients.Row) float64 { return c.ErrorsPerSecond }),
	},
	row: func(c *clients.Row) clients.Row {
		row := *c
		row.ClientID, row.User, row.Topics = display(c.ClientID), display(c.User), slices.Clone(c.Topics)
		for i := range row.Topics {
			row.Topics[i].Name = displayTopic(row.Topics[i].Name)
		}
		return row
	},
}

func pageClients(ctx context.Context, n Node, query url.Values) (any, error) {
	seen, err := n.Overview().Clients(ctx)
	if err != nil {
		return nil, err
	}
	list, err := clientTable.page(seen.Report.Clients, query)
	return struct {
		freshness
		Others  *clients.Row      `json:"others"`
		Clients rows[clients.Row] `json:"clients"`
	}{freshnessOf(seen.Collected), seen.Report.Others, list}, err
}
