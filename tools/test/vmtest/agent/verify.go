package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Claim is what must be found in some topics.
type Claim struct {
	Topics       []Topic
	Acknowledged Ledger
}

// Verify reads the topics from start to end, and compares every record with the one that belongs at its offset. A wrong
// record or a gap is an error. A partition that ends too early counts in Findings.Lost.
func (a *Agent) Verify(claim Claim, found *Findings) error {
	ends, err := endOffsets(claim.Topics)
	if err != nil {
		return errors.Join(err, a.broker.alive())
	}
	unread, starts := map[Partition]*checker{}, map[string]map[int32]kgo.Offset{}
	for _, t := range claim.Topics {
		starts[t.Name] = map[int32]kgo.Offset{}
		for number := range t.Partitions {
			p := Partition{t.Name, number}
			found.Lost += max(0, claim.Acknowledged[p]-ends[p])
			if ends[p] > 0 {
				unread[p], starts[t.Name][number] = &checker{topic: t, partition: number, end: ends[p]}, kgo.NewOffset().AtStart()
			}
		}
	}
	client, err := newClient(kgo.ConsumePartitions(starts), kgo.FetchMaxWait(100*time.Millisecond))
	if err != nil {
		return err
	}
	defer client.Close()
	for len(unread) > 0 {
		records, err := a.poll(client)
		if err != nil {
			return fmt.Errorf("%d partitions are not read to their end: %w", len(unread), err)
		}
		for _, r := range records {
			p := Partition{r.Topic, r.Partition}
			c := unread[p]
			if c == nil {
				continue // a request of a stopped producer has arrived late
			}
			if err := c.check(r, found); err != nil {
				return err
			}
			if c.next >= c.end {
				delete(unread, p)
			}
		}
	}
	return nil
}

// poll waits for records while the broker lives.
func (a *Agent) poll(client *kgo.Client) ([]*kgo.Record, error) {
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		fetches := client.PollFetches(ctx)
		cancel()
		if err := fetches.Err(); !errors.Is(err, context.DeadlineExceeded) {
			return fetches.Records(), err
		}
		if err := a.broker.alive(); err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("no record has arrived for %v", patience)
}
