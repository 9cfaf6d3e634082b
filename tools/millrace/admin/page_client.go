package admin

import (
	"cmp"
	"net/http"
	"time"

	"millrace/tools/millrace/internal/records"
)

// clientStatus is /page/status of a page that has only a Kafka client. The page then shows only topics and their records.
type clientStatus struct {
	freshness
	Collected int64  `json:"collected"`
	Client    string `json:"client"` // the address of the brokers
}

type clientTopicRow struct {
	Name              string `json:"name"`
	Internal          bool   `json:"internal,omitempty"`
	Partitions        int    `json:"partitions"`
	ReplicationFactor int    `json:"replication_factor"`
}

var clientTopicTable = table[records.Topic, clientTopicRow]{
	matches: func(t *records.Topic, search string) bool { return contains(t.Name, search) },
	orders: map[string]func(a, b *records.Topic) int{
		"name": func(a, b *records.Topic) int {
			return cmp.Or(compareFlags(a.Internal, b.Internal), cmp.Compare(a.Name, b.Name))
		},
		"partitions": by(func(t *records.Topic) int { return t.Partitions }),
		"replicas":   by(func(t *records.Topic) int { return t.ReplicationFactor }),
	},
	row: func(t *records.Topic) clientTopicRow { return clientTopicRow(*t) },
}

// routeClientPage adds the page and its list of topics for a user without admin.sock.
func routeClientPage(mux *http.ServeMux, reader *records.Reader, brokers string) {
	routePage(mux, nil)
	mux.Handle("GET /page/status", pageJSON(func(*http.Request) (any, error) {
		return clientStatus{Collected: time.Now().UnixMilli(), Client: brokers}, nil
	}))
	mux.Handle("GET /page/topics", pageJSON(func(r *http.Request) (any, error) {
		topics, err := reader.Topics(r.Context())
		if err != nil {
			return nil, err
		}
		page, err := clientTopicTable.page(topics, r.URL.Query())
		return struct {
			freshness
			Topics rows[clientTopicRow] `json:"topics"`
		}{Topics: page}, err
	}))
}
