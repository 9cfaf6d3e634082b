package process

import (
	"context"
	"io"
	"net/http"
	"time"
)

// Scrape passes the metrics of each admin port that responds to take, once a second until ctx ends.
func Scrape(ctx context.Context, admins []string, take func(metrics io.Reader)) {
	client := &http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		for _, admin := range admins {
			req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+admin+"/metrics", nil)
			if err != nil {
				return
			}
			if resp, err := client.Do(req); err == nil {
				take(resp.Body)
				_ = resp.Body.Close()
			}
		}
	}
}
