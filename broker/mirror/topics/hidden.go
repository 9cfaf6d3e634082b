package topics

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"millrace/broker/mirror/ledger"
	"millrace/broker/mirror/link"
	"millrace/broker/protocol/errcode"
	"millrace/broker/request/topicname"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Hidden returns what the source's ACLs keep from the mirror. Kafka leaves the topics and groups that a user may not describe out
// of its lists, without an error. DescribeLogDirs names all topics nevertheless. f is the result of List or Sync.
func (s *Syncer) Hidden(ctx context.Context, f Found) (left []ledger.Entry, err error) {
	if checks, err := ChecksACLs(ctx, s.Source); !checks {
		return nil, err
	}
	if !s.Mirror.Access && !s.restores() {
		left = append(left, ledger.Entry{Text: "The source's ACLs and quotas are not copied.", Next: fmt.Sprintf("To copy them: millrace mirror start %s --access", s.Mirror.Name)})
	}
	if s.hidesGroups(ctx) {
		left = append(left, ledger.Entry{
			Text: "The source denies Describe on the cluster, so it may hide groups from the mirror. Their offsets are not copied.",
			Next: "Allow Describe on the cluster, the groups and the transactional ids for the mirror's user.",
		})
	}
	names, err := s.storedTopics(ctx)
	if err != nil && !s.namesAllTopics() {
		left = append(left, ledger.Entry{
			Text: "The source may hide topics that the mirror's user may not describe. The mirror cannot find them, because DescribeLogDirs fails: " + err.Error() + ".",
			Next: "Compare the topics in millrace mirror status with the list that an administrator of the source sees.",
		})
	}
	for _, p := range s.Mirror.Topics {
		if topicname.Check(p) == nil {
			names[p] = true
		}
	}
	img := s.Image()
	maps.DeleteFunc(names, func(name string, _ bool) bool {
		return f.shown[name] || topicname.Check(name) != nil || !s.selects(name) || img.Topic(name).Mirrored() // its leaders report it
	})
	denied, err := s.denied(ctx, slices.Sorted(maps.Keys(names)))
	for _, name := range denied {
		left = append(left, ledger.Entry{
			Topic: name, Text: "The source denies Describe on " + ledger.Names + ", and the mirror copies no topic that it cannot see.", Blocks: true,
			Next: "Allow Read and DescribeConfigs there for the mirror's user, or leave a topic out: " + s.leaveOut("NAME"),
		})
	}
	return left, err
}

// namesAllTopics reports whether the mirror selects topics by their whole names only.
func (s *Syncer) namesAllTopics() bool {
	includes := slices.DeleteFunc(slices.Clone(s.Mirror.Topics), func(p string) bool { return strings.HasPrefix(p, "!") })
	return len(includes) > 0 && !slices.ContainsFunc(includes, func(p string) bool { return strings.ContainsAny(p, "*?") })
}

// ChecksACLs reports whether a source has an authorizer, or may have one. A source that lacks the request may: the error is then
// errors.ErrUnsupported.
func ChecksACLs(ctx context.Context, source link.Source) (bool, error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeCluster, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := source.Any(ctx, req)
	if err != nil {
		return errors.Is(err, errors.ErrUnsupported), err // hosted services have permissions of their own
	}
	return resp.(*kmsg.DescribeACLsResponse).ErrorCode != errcode.SecurityDisabled, nil
}

// hidesGroups reports whether the source lists only the groups that the mirror's user may describe.
func (s *Syncer) hidesGroups(ctx context.Context) bool {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, err := s.Source.Any(ctx, req)
	if err != nil {
		return false // the copy reports a source that fails
	}
	described := resp.(*kmsg.DescribeClusterResponse)
	const unknown = math.MinInt32
	return described.ErrorCode == errcode.None && described.ClusterAuthorizedOperations != unknown && described.ClusterAuthorizedOperations&(1<<kmsg.ACLOperationDescribe) == 0
}

// storedTopics returns the topics on the source's disks. With an error it returns a part of them.
func (s *Syncer) storedTopics(ctx context.Context) (map[string]bool, error) {
	names := map[string]bool{}
	r, err := s.Source.Request(ctx, kmsg.NewPtrDescribeLogDirsRequest())
	resp, _ := r.(*kmsg.DescribeLogDirsResponse)
	if resp == nil {
		return names, err
	}
	for _, dir := range resp.Dirs {
		for _, t := range dir.Topics {
			names[t.Topic] = true
		}
	}
	if err == nil && len(resp.Dirs) == 0 { // before version 3 a refusal has no error code, and the merged response loses it
		err = errors.New("the source refuses it")
	}
	return names, err
}

// denied returns those of some names that the mirror's user may not describe. The others belong to topics that were just
// created or deleted.
func (s *Syncer) denied(ctx context.Context, names []string) (denied []string, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	req := kmsg.NewPtrMetadataRequest()
	for i := range names {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &names[i]})
	}
	resp, err := s.Source.Any(ctx, req)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.(*kmsg.MetadataResponse).Topics {
		if t.Topic != nil && t.ErrorCode == errcode.TopicAuthorizationFailed {
			denied = append(denied, *t.Topic)
		}
	}
	slices.Sort(denied)
	return denied, nil
}
