package admin

import (
	"context"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"millrace/broker/tier"
	"millrace/broker/tier/check"
	"millrace/broker/tier/object"
	"millrace/broker/tier/store"
)

// Tier is the part of a broker that manages tiered storage.
type Tier interface {
	Status(ctx context.Context, topics []string) (tier.Status, error)
	Claim(ctx context.Context, force bool) error
	Ahead(ctx context.Context) ([]tier.Ahead, error)
	Restore(ctx context.Context, r tier.RestoreRequest) (tier.Restored, error)
	Repair(ctx context.Context, d *check.Damage) (intact bool)
}

// Bodies of the requests below /cluster/tier.
type (
	// TierClaimRequest is the body of /cluster/tier/claim.
	TierClaimRequest struct {
		Force bool `json:"force"`
	}
	// TierClaimAnswer is the response of /cluster/tier/claim, which has no content while Ahead is empty.
	TierClaimAnswer struct {
		Ahead []tier.Ahead `json:"ahead,omitempty"`
	}
	// TierCheckRequest is the body of /cluster/tier/check; no topics means all tiered ones.
	TierCheckRequest struct {
		Topics []string `json:"topics"`
		Deep   bool     `json:"deep"`
		Quick  bool     `json:"quick,omitempty"`
	}
	// TierCheckAnswer is the response of /cluster/tier/check.
	TierCheckAnswer struct {
		Store   string       `json:"store"`
		Probe   []check.Step `json:"probe"`
		Largest *check.Step  `json:"largest,omitempty"` // the upload of an object of the greatest size, if it was tried
		// Nodes has the brokers with a problem that the probe of one broker cannot show.
		Nodes      []tier.NodeStatus  `json:"nodes,omitempty"`
		Partitions []CheckedPartition `json:"partitions"`
	}
	// CheckedPartition is a partition in a TierCheckAnswer.
	CheckedPartition struct {
		Topic     string `json:"topic"`
		Partition int32  `json:"partition"`
		check.Result
		Error string `json:"error,omitempty"` // why the check is incomplete
	}
)

const (
	// checkers is the number of partitions that are checked at once.
	checkers = 8
	// checkRounds limits how often a partition is checked, because a store may damage each new upload too.
	checkRounds = 3
	// listPatience limits the listing that shows whether a store which takes no object can still be read.
	listPatience = 30 * time.Second
)

type tiering struct {
	Tier
	store store.Store
}

// AttachTier sets what /cluster/tier uses. It is not called on a broker without a store.
func (s *Server) AttachTier(t Tier, st store.Store) { s.tier.Store(&tiering{t, st}) }

// routeTier adds the routes below /cluster/tier.
func (s *Server) routeTier(mux *http.ServeMux) {
	mux.HandleFunc("GET /cluster/tier", s.onTier(func(r *http.Request, t *tiering, _ io.Reader) (any, error) {
		return t.Status(r.Context(), r.URL.Query()["topic"])
	}))
	mux.HandleFunc("POST /cluster/tier/claim", guarded(s.onTier(func(r *http.Request, t *tiering, body io.Reader) (any, error) {
		var q TierClaimRequest
		if err := read(body, &q, nil); err != nil {
			return nil, err
		}
		ahead, err := t.Ahead(r.Context()) // first, because a new catalog follows the claim
		if err != nil {
			return nil, err
		}
		if err := t.Claim(r.Context(), q.Force); err != nil || len(ahead) == 0 {
			return nil, err
		}
		return TierClaimAnswer{ahead}, nil
	})))
	mux.HandleFunc("POST /cluster/tier/restore", guarded(s.onTier(func(r *http.Request, t *tiering, body io.Reader) (any, error) {
		var q tier.RestoreRequest
		if err := read(body, &q, nil); err != nil {
			return nil, err
		}
		return t.Restore(r.Context(), q)
	})))
	mux.HandleFunc("POST /cluster/tier/check", guarded(s.onTier(func(r *http.Request, t *tiering, body io.Reader) (any, error) {
		var q TierCheckRequest
		if err := read(body, &q, nil); err != nil {
			return nil, err
		}
		return t.check(r.Context(), q)
	})))
}

// onTier is like onCluster, but f may run for as long as the client waits.
func (s *Server) onTier(f func(r *http.Request, t *tiering, body io.Reader) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s.onCluster(func(_ context.Context, _ Cluster, body io.Reader) (any, error) {
			t := s.tier.Load()
			if t == nil {
				return nil, tier.ErrNoStore
			}
			return f(r, t, body)
		})(w, r)
	}
}

// check runs on the broker, so that it tests the broker's credentials and mounts.
func (t *tiering) check(ctx context.Context, q TierCheckRequest) (TierCheckAnswer, error) {
	a := TierCheckAnswer{Store: t.store.String(), Partitions: []CheckedPartition{}}
	status, err := t.Status(ctx, q.Topics)
	if err != nil {
		return a, err
	}
	if a.Probe = check.Probe(ctx, t.store); a.Probe[0].Error != "" {
		brief, cancel := context.WithTimeout(ctx, listPatience)
		defer cancel()
		if _, err := t.store.List(brief, "checks/", ""); err != nil {
			return a, nil // the store cannot be read either
		}
	}
	if !q.Quick {
		a.Largest = check.ProbeSize(ctx, t.store, a.Probe)
	}
	a.Nodes = troubledNodes(&status)
	o := q.options(&status)
	stored := slices.DeleteFunc(status.Partitions, func(p tier.PartitionStatus) bool { return p.End <= p.Start })
	a.Partitions = make([]CheckedPartition, len(stored))
	var wg sync.WaitGroup
	for first := range checkers {
		wg.Go(func() {
			for i := first; i < len(stored); i += checkers {
				a.Partitions[i] = t.checkAndRepair(ctx, &stored[i], o)
			}
		})
	}
	wg.Wait()
	return a, ctx.Err()
}

// troubledNodes returns the brokers that do not use the store, and those others than this one whose tasks fail. Each has its own
// credentials and mounts.
func troubledNodes(s *tier.Status) (nodes []tier.NodeStatus) {
	for _, n := range s.Nodes {
		if n.NoStore || n.Stopped != "" || n.Failing && !n.Asked {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// options returns how the partitions are checked. Objects that a broker has failed to read are verified whole, so that the check
// and the alarms agree.
func (q TierCheckRequest) options(s *tier.Status) check.Options {
	o := check.Options{Depth: check.Index, Suspects: map[string]bool{}}
	if q.Deep {
		o.Depth = check.Deep
	} else if q.Quick {
		o.Depth = check.Listing
	}
	for _, n := range s.Nodes {
		for _, key := range n.Suspects {
			o.Suspects[key] = true
		}
	}
	return o
}

// checkAndRepair checks a partition, and has its damaged objects uploaded again. It checks once more if a repaired manifest
// may lead to further objects, or to further repairs.
func (t *tiering) checkAndRepair(ctx context.Context, p *tier.PartitionStatus, o check.Options) CheckedPartition {
	var repaired []check.Damage
	for round := 1; ; round++ {
		c, before := t.checkPartition(ctx, p, o), len(repaired)
		var left []check.Damage
		for _, d := range c.Damage {
			if t.Repair(ctx, &d) {
				repaired = append(repaired, d)
			} else {
				left = append(left, d)
			}
		}
		switch c.Damage, c.Repaired = left, repaired; {
		case len(repaired) == before, len(left) == 0 && !c.Incomplete:
			return c
		case round == checkRounds:
			c.Error = "objects were uploaded again in each of several passes; run the check again"
			return c
		}
	}
}

func (t *tiering) checkPartition(ctx context.Context, p *tier.PartitionStatus, o check.Options) CheckedPartition {
	newest := object.Key{Partition: object.Partition{Topic: p.TopicID, Run: p.Run, Index: p.Partition}, Name: p.Newest}
	result, err := check.Partition(ctx, store.Retrying(t.store), newest, p.Start, p.End, o)
	if len(result.Damage)+len(result.Refused) > 0 { // retention may have deleted these objects during a long check
		now, _ := t.Status(ctx, []string{p.Topic})
		for _, q := range now.Partitions {
			if q.Partition == p.Partition {
				expired := func(d check.Damage) bool { return d.End <= q.Start }
				result.Damage, result.Refused = slices.DeleteFunc(result.Damage, expired), slices.DeleteFunc(result.Refused, expired)
			}
		}
	}
	c := CheckedPartition{Topic: p.Topic, Partition: p.Partition, Result: result}
	if err != nil {
		c.Error = err.Error()
	}
	return c
}
