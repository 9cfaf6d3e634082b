package admin

import (
	"context"
	"net/url"

	"millrace/broker/monitor/producers"
)

var producerTable = table[producers.Producer, producers.Producer]{
	matches: func(p *producers.Producer, search string) bool {
		return contains(p.ClientID, search) || contains(p.Topic, search) || contains(p.User, search) || contains(p.Host, search)
	},
	orders: map[string]func(a, b *producers.Producer) int{
		"client":  by(func(p *producers.Producer) string { return p.ClientID }),
		"topic":   by(func(p *producers.Producer) string { return p.Topic }),
		"records": by(func(p *producers.Producer) float64 { return p.RecordsPerSecond }),
		"bytes":   by(func(p *producers.Producer) float64 { return p.BytesPerSecond }),
		"batch":   by(func(p *producers.Producer) float64 { return p.BytesPerBatch }),
	},
	row: func(p *producers.Producer) producers.Producer {
		row := *p
		row.ClientID, row.User, row.Topic = display(p.ClientID), display(p.User), displayTopic(p.Topic)
		return row
	},
}

func pageProducers(ctx context.Context, n Node, query url.Values) (any, error) {
	seen, err := n.Overview().Producers(ctx)
	if err != nil {
		return nil, err
	}
	list, err := producerTable.page(seen.Report.Producers, query)
	return struct {
		freshness
		Unlisted  int64                    `json:"unlisted_batches"`
		Producers rows[producers.Producer] `json:"producers"`
	}{freshnessOf(seen.Collected), seen.Report.UnlistedBatches, list}, err
}
