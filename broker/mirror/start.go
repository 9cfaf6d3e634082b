package mirror

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"millrace/broker/errcode"
	"millrace/broker/mirror/api"
	"millrace/broker/mirror/link"
	"millrace/broker/mirror/topics"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	validName    = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9._-]{0,63}$`)
	validPattern = regexp.MustCompile(`^!?[a-zA-Z0-9._*?-]{1,249}$`)
)

// plainLogin is the login of a source without TLS and SASL.
const plainLogin = "{}"

// patternsMax limits the patterns of a mirror, because each topic is compared with all of them.
const patternsMax = 2000

var errTooManyPatterns = fmt.Errorf("--topics: a mirror may have at most %d names; use wildcards", patternsMax)

// changed returns a mirror as it is after a start. old is nil for a new one.
func changed(name string, old *raft.Mirror, req *api.Start) (*raft.Mirror, error) {
	m := raft.Mirror{Name: name}
	if old != nil {
		m = *old
	}
	unknown := func(address string) bool { return !slices.Contains(m.Bootstrap, address) }
	if req.Login == nil && len(m.Login) > len(plainLogin) && slices.ContainsFunc(req.From, unknown) {
		return nil, errors.New("the stored login is never sent to a new address: give --from-config again with --from")
	}
	if len(req.From) > 0 {
		m.Bootstrap = req.From
	}
	if req.Login != nil {
		m.Login = req.Login
	}
	set(&m.Forward, req.Forward)
	set(&m.Access, req.Access)
	set(&m.SinceMillis, req.SinceMillis)
	set(&m.MaxRate, req.MaxRate)
	m.Stopped = false
	if i := slices.IndexFunc(req.Topics, func(p string) bool { return !validPattern.MatchString(p) }); i >= 0 {
		return nil, fmt.Errorf("--topics: %q is no topic name; it may have the wildcards * and ?, and begin with ! to exclude topics", req.Topics[i])
	}
	if len(req.Topics) > patternsMax {
		return nil, errTooManyPatterns
	}
	if len(req.Topics) > 0 && (old == nil || !req.AcceptLoss) {
		kept := slices.DeleteFunc(slices.Clone(m.Topics), func(p string) bool { return slices.Contains(req.Topics, p) })
		if old != nil && !slices.ContainsFunc(old.Topics, func(p string) bool { return p[0] != '!' }) {
			kept = slices.Insert(kept, 0, "*") // it had all topics
		}
		m.Topics = append(kept, req.Topics...)
		m.Switched = slices.DeleteFunc(slices.Clone(m.Switched), func(t string) bool { return slices.Contains(req.Topics, t) })
	}
	switch {
	case len(m.Topics) > patternsMax:
		return nil, errTooManyPatterns
	case !validName.MatchString(name):
		return nil, fmt.Errorf("%q is no name for a mirror: use up to 64 letters, digits, dots, underscores and hyphens", name)
	case len(m.Bootstrap) == 0:
		return nil, fmt.Errorf("there is no mirror %s yet: --from names brokers of its source", name)
	case m.MaxRate < 0 || m.SinceMillis < 0:
		return nil, errors.New("--max-rate and --since must not be negative")
	}
	return &m, nil
}

func set[T any](to, from *T) {
	if from != nil {
		*to = *from
	}
}

// start creates, changes or resumes a mirror, and returns when its topics exist.
func (s *Service) start(ctx context.Context, name string, old *raft.Mirror, req *api.Start) (*api.Started, error) {
	m, err := changed(name, old, req)
	if err != nil {
		return nil, err
	}
	if len(m.Login) > len(plainLogin) && s.o.PlainCluster {
		return nil, errors.New("the nodes would send the source's login to each other in plain text: give the cluster port TLS first (see docs/security.md)")
	}
	source, err := s.o.Dial(m.Bootstrap, m.Login)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	if err := s.admit(ctx, m, source); err != nil {
		return nil, err
	}
	syncer := s.syncer(m, source)
	list, problems, err := syncer.List(ctx)
	if err != nil {
		return nil, err
	}
	out := &api.Started{Created: old == nil, SourceClusterID: m.SourceClusterID}
	for _, t := range list {
		out.Topics, out.Partitions = append(out.Topics, t.Name), out.Partitions+t.Partitions
	}
	if old != nil && req.AcceptLoss {
		if out.Accepted, err = s.acceptLosses(ctx, m, list, req); err != nil {
			return nil, err
		}
	}
	if !req.DryRun {
		if problems, err = s.put(ctx, old, syncer); err != nil {
			return nil, err
		}
	} else if s.o.Survey != nil {
		found, err := s.o.Survey(ctx, source, m, out.Topics)
		if err == nil {
			out.Survey, err = json.Marshal(found)
		}
		if err != nil {
			return nil, err
		}
	}
	for _, p := range req.Topics {
		named := func(topic string) bool { return raft.MatchTopic([]string{p}, topic) }
		if p[0] != '!' && !slices.ContainsFunc(out.Topics, named) && !slices.ContainsFunc(problems, func(p api.Problem) bool { return named(p.Topic) }) && (old == nil || !slices.ContainsFunc(old.Switched, named)) {
			problems = append(problems, api.Problem{Text: fmt.Sprintf("The source shows no topic %s to the mirror's user.", p), Next: "It is copied as soon as it appears.", Notice: true})
		}
	}
	for _, t := range s.o.Meta.Image().MirrorTopics(name) {
		if t.Mirrored() && !m.Selects(t.Name) {
			problems = append(problems, api.Problem{Topic: t.Name, Text: t.Name + " is left out, but its copy has begun and goes on.", Next: "To end it: millrace topic delete " + t.Name, Notice: true})
		}
	}
	if hidesGroups(ctx, source) {
		problems = append(problems, api.Problem{
			Text: "The source denies Describe on the cluster, so it may hide groups from the mirror. Their offsets are not copied.",
			Next: "Allow Describe on the cluster, the groups and the transactional ids for the mirror's user.",
		})
	}
	out.Problems = problems
	return out, nil
}

// hidesGroups reports whether a source lists only the groups that the mirror's user may describe. It does so without an error.
func hidesGroups(ctx context.Context, source link.Source) bool {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, err := source.Any(ctx, req)
	if err != nil {
		return false // the copy reports a source that fails
	}
	described := resp.(*kmsg.DescribeClusterResponse)
	const unknown = math.MinInt32
	return described.ErrorCode == errcode.None && described.ClusterAuthorizedOperations != unknown && described.ClusterAuthorizedOperations&(1<<kmsg.ACLOperationDescribe) == 0
}

// admit checks that a source may be mirrored, and gives a new mirror its cluster id.
func (s *Service) admit(ctx context.Context, m *raft.Mirror, source link.Source) error {
	id, err := source.Check(ctx)
	switch {
	case err != nil:
		return err
	case id == s.o.Meta.Image().ClusterID:
		return fmt.Errorf("%s is this cluster itself", strings.Join(m.Bootstrap, ","))
	case m.SourceClusterID != "" && id != m.SourceClusterID:
		return fmt.Errorf("mirror %s copies cluster %s, but %s is cluster %s; give a mirror of that one another name", m.Name, m.SourceClusterID, strings.Join(m.Bootstrap, ","), id)
	}
	m.SourceClusterID = id
	if _, on := s.o.Config.Authorizer(); on {
		return nil
	}
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeCluster, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := source.Any(ctx, req)
	if err != nil {
		return err
	}
	if resp.(*kmsg.DescribeACLsResponse).ErrorCode != errcode.SecurityDisabled {
		return errors.New("the source checks ACLs and this cluster does not, so every client here could use the source's topics: start the brokers here with --secure")
	}
	return nil
}

// put stores a mirror, and creates its topics.
func (s *Service) put(ctx context.Context, old *raft.Mirror, syncer *topics.Syncer) ([]api.Problem, error) {
	m := syncer.Mirror
	same := func(o *raft.Mirror) bool {
		return o != nil && !o.Stopped && slices.Equal(o.Bootstrap, m.Bootstrap) && slices.Equal(o.Login, m.Login) && slices.Equal(o.Topics, m.Topics) &&
			o.Forward == m.Forward && o.Access == m.Access && o.SinceMillis == m.SinceMillis && o.MaxRate == m.MaxRate
	}
	var again []string // switched topics that this command names
	if old != nil {
		again = slices.DeleteFunc(slices.Clone(old.Switched), func(name string) bool { _, kept := slices.BinarySearch(m.Switched, name); return kept })
	}
	if !same(old) || len(again) > 0 {
		put := raft.PutMirror{Mirror: *m, FirstProducerID: raft.MirrorProducerIDs + rand.Int64N(1<<61)}
		put.Mirror.Switched, put.Mirror.Copied = again, nil
		err := s.o.View.Propose(ctx, put)
		if errors.Is(err, raft.ConfigMismatch) {
			if err = nil; !same(s.o.Meta.Image().Mirror(m.Name)) { // otherwise only the response was lost
				err = errors.New("another command has changed the mirror; repeat this one")
			}
		}
		if err != nil {
			return nil, err
		}
		s.o.Logger.Info("mirror started", "mirror", m.Name, "from", strings.Join(m.Bootstrap, ","), "source_cluster_id", m.SourceClusterID, "forward", m.Forward, "access", m.Access)
	}
	problems, err := syncer.Sync(ctx)
	if err != nil {
		problems = append(problems, api.Problem{Text: "The topics are not created yet: " + err.Error(), Next: "The mirror keeps trying."})
	}
	return problems, nil
}

// acceptLosses drops what stands in the way of the copy, and says what. list has the topics of the source.
func (s *Service) acceptLosses(ctx context.Context, m *raft.Mirror, list []topics.Topic, req *api.Start) (accepted []string, err error) {
	ids := map[string]raft.UUID{}
	for _, t := range list {
		ids[t.Name] = t.ID
	}
	do := func(c raft.Command, format string, args ...any) {
		if err == nil && !req.DryRun {
			if err = s.o.View.Propose(ctx, c); err == nil {
				s.o.Logger.Warn("mirror: a loss was accepted", "mirror", m.Name, "loss", fmt.Sprintf(format, args...))
			}
		}
		accepted = append(accepted, fmt.Sprintf(format, args...))
	}
	for _, t := range s.o.Meta.Image().MirrorTopics(m.Name) {
		if !t.Mirrored() || len(req.Topics) > 0 && !raft.MatchTopic(req.Topics, t.Name) {
			continue
		}
		if id, there := ids[t.Name]; there && id != t.Mirror.SourceID {
			do(raft.DeleteTopics{IDs: []raft.UUID{t.ID}, NowMillis: s.o.Now().UnixMilli()}, "%s drops all its records, and copies the source's new topic.", t.Name)
			continue
		}
		for i, p := range t.Partitions.All() {
			cut := []raft.PartitionCut{{TopicID: t.ID, Partition: int32(i), Cut: raft.MirrorCut{Epoch: p.LeaderEpoch + 1}}}
			switch f := p.Mirror.Fault; f.Kind {
			case raft.MirrorSourceLost:
				cut[0].Cut.Offset = f.From
				do(raft.CutMirrorPartitions{Partitions: cut}, "%s-%d drops records %d to %d.", t.Name, i, f.From, f.To-1)
			case raft.MirrorMissedDeletions:
				cut[0].Cut.Anew = true
				do(raft.CutMirrorPartitions{Partitions: cut}, "%s-%d drops all its records, and is copied anew.", t.Name, i)
			case raft.MirrorNoFault:
			}
		}
	}
	return accepted, err
}
