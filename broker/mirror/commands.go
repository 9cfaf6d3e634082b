package mirror

import (
	"context"
	"errors"
	"fmt"
	"time"

	"millrace/broker/acl"
	"millrace/broker/mirror/api"
	"millrace/broker/mirror/copier"
	"millrace/broker/mirror/promote"
	"millrace/broker/request"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Handle handles the mirror command in a DescribeCluster request. It returns nil if there is none.
func (s *Service) Handle(ctx context.Context, rc *request.Context, req *kmsg.DescribeClusterRequest) *kmsg.DescribeClusterResponse {
	return api.Serve(req, func(r api.Request) (out api.Response, err error) {
		ctx, cancel := context.WithTimeout(ctx, api.Timeout-20*time.Second) // a switch that fails must still be ended
		defer cancel()
		operation, name := acl.Alter, "Alter"
		if r.Start == nil && r.Promote == nil && r.Stop == nil {
			operation, name = acl.Describe, "Describe"
		}
		if !s.o.Authorizer.Authorize(rc, operation, acl.Cluster, acl.ClusterName) {
			return out, fmt.Errorf("the command needs the permission %s on the cluster", name)
		}
		request.Uncounted(ctx, func() { out, err = s.command(ctx, r) })
		return out, err
	})
}

func (s *Service) command(ctx context.Context, r api.Request) (out api.Response, err error) {
	img := s.o.View.Newest(ctx)
	if img == nil {
		img = s.o.Meta.Image() // the status is useful without a quorum too
	}
	m := img.Mirror(r.Mirror)
	switch {
	case r.Start != nil && img.Level < raft.MirrorLevel:
		err = fmt.Errorf("mirrors need metadata level %d; when all nodes run this version, run: millrace cluster finalize", raft.MirrorLevel)
	case r.Start != nil:
		out.Started, err = s.start(ctx, r.Mirror, m, r.Start)
	case r.Status != nil && r.Mirror == "":
		for _, m := range img.SortedMirrors() {
			out.Mirrors = append(out.Mirrors, s.status(ctx, m, *r.Status))
		}
	case m == nil:
		err = fmt.Errorf("there is no mirror %q; millrace mirror status lists the mirrors", r.Mirror)
	case r.Status != nil:
		out.Mirrors = []api.Status{s.status(ctx, m, *r.Status)}
	case r.Promote != nil:
		out.Promoted, err = s.promote(ctx, m, *r.Promote)
	case r.Stop != nil:
		out.Stopped, err = s.stop(ctx, m)
	default:
		err = errors.New("this version does not know the mirror command")
	}
	return out, err
}

func (s *Service) promote(ctx context.Context, m *raft.Mirror, req api.Promote) (*api.Promoted, error) {
	do := func(step step) func(context.Context, []string) error {
		return func(ctx context.Context, topics []string) error {
			return s.withCompanions(ctx, call{Step: step, Mirror: m.Name, Topics: topics})
		}
	}
	d := promote.Driver{Node: s.node, Timing: s.o.Timing.Timing, Mirror: m, Check: do(stepCheck), Finish: do(stepFinish)}
	d.Leaders = func(ctx context.Context) []copier.Partition { return s.leaders(ctx, m.Name) }
	if !req.AcceptLoss {
		if m.Stopped {
			return nil, fmt.Errorf("mirror %s is stopped; resume it with millrace mirror start, or force the switch with --accept-loss", m.Name)
		}
		var err error
		if d.Source, err = s.o.Dial(m.Bootstrap, m.Login); err != nil {
			return nil, err
		}
		defer d.Source.Close()
		if !req.DryRun {
			// The newest topics, partitions and settings belong to the switch. The driver reports a source that fails.
			_, _ = s.syncer(m, d.Source).Sync(ctx)
		}
	}
	out, err := d.Run(ctx, req)
	if err != nil {
		s.o.Logger.Warn("mirror: the switch has failed", "mirror", m.Name, "error", err)
		return nil, err
	}
	return &out, nil
}

func (s *Service) stop(ctx context.Context, m *raft.Mirror) (*api.Stopped, error) {
	if err := s.o.View.Propose(ctx, raft.StopMirror{Name: m.Name}); err != nil {
		return nil, err
	}
	out := &api.Stopped{}
	for _, t := range s.o.Meta.Image().MirrorTopics(m.Name) {
		if t.Mirrored() {
			out.ReadOnly = append(out.ReadOnly, t.Name)
		}
	}
	s.o.Logger.Info("mirror stopped", "mirror", m.Name, "read_only_topics", len(out.ReadOnly))
	return out, nil
}
