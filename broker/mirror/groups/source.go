package groups

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"millrace/broker/mirror/link"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// send makes a request with a method of a link.Source. It never returns a nil response: after an error the response is empty,
// or has what the other brokers have said.
func send[R kmsg.Response](ctx context.Context, by func(context.Context, kmsg.Request) (kmsg.Response, error), req kmsg.Request) (R, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := by(ctx, req)
	if resp == nil {
		resp = req.ResponseKind()
	}
	return resp.(R), err
}

var errGroupDenied = errors.New("the source denies Describe on the group; allow it there for the mirror's user")

// refused returns err, or else the error of a code in a response of the source.
func refused(err error, code int16) error {
	if err != nil || code == errcode.None {
		return err
	}
	if code == errcode.GroupAuthorizationFailed {
		return errGroupDenied
	}
	return fmt.Errorf("the source responds with %s", kerr.TypedErrorForCode(code).Message)
}

func isShare(g *kmsg.ListGroupsResponseGroup) bool {
	return strings.EqualFold(g.GroupType, "share") || g.ProtocolType == "share"
}

// listGroups returns the groups of the source, with true for share groups. With an error it returns a part of them.
// untyped is set if the source is older than the types of groups, and so than their settings.
func listGroups(ctx context.Context, src link.Source) (listed map[string]bool, untyped bool, err error) {
	resp, err := send[*kmsg.ListGroupsResponse](ctx, src.Request, kmsg.NewPtrListGroupsRequest())
	listed = make(map[string]bool, len(resp.Groups))
	for i := range resp.Groups {
		listed[resp.Groups[i].Group] = isShare(&resp.Groups[i])
	}
	const withTypes = 5 // Kafka 3.8
	return listed, err == nil && resp.Version < withTypes, refused(err, resp.ErrorCode)
}

// sourceGroup is the state of a group at the source.
type sourceGroup struct{ exists, occupied, share bool }

func inState(state string) sourceGroup {
	exists := !strings.EqualFold(state, "Dead")
	return sourceGroup{exists: exists, occupied: exists && !strings.EqualFold(state, "Empty")}
}

var errNoGroupInResponse = errors.New("the source's response lacks the group")

// describe asks the coordinator of a group at the source for its state.
//
// DescribeGroups knows only classic groups, and each newer type has a request of its own. ListGroups has the state of all types,
// but does not say whether the broker is the coordinator. So the broker is asked to describe the group before and after it.
func describe(ctx context.Context, src link.Source, id string) (sourceGroup, error) {
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKey, find.CoordinatorKeys = id, []string{id}
	found, err := send[*kmsg.FindCoordinatorResponse](ctx, src.Any, find)
	node, code := found.NodeID, found.ErrorCode
	if len(found.Coordinators) > 0 {
		node, code = found.Coordinators[0].NodeID, found.Coordinators[0].ErrorCode
	}
	if err = refused(err, code); err != nil {
		return sourceGroup{}, err
	}
	coordinator := func(ctx context.Context, req kmsg.Request) (kmsg.Response, error) { return src.Broker(ctx, node, req) }
	if g, err := describeClassic(ctx, coordinator, id); g.exists || err != nil {
		return g, err
	}
	listed, err := send[*kmsg.ListGroupsResponse](ctx, coordinator, kmsg.NewPtrListGroupsRequest())
	for i := range listed.Groups {
		if l := &listed.Groups[i]; l.Group == id {
			g := inState(l.GroupState)
			g.share = isShare(l)
			return g, nil
		}
	}
	if err = refused(err, listed.ErrorCode); err != nil {
		return sourceGroup{}, err
	}
	return describeClassic(ctx, coordinator, id)
}

func describeClassic(ctx context.Context, coordinator func(context.Context, kmsg.Request) (kmsg.Response, error), id string) (sourceGroup, error) {
	req := kmsg.NewPtrDescribeGroupsRequest()
	req.Groups = []string{id}
	resp, err := send[*kmsg.DescribeGroupsResponse](ctx, coordinator, req)
	switch {
	case err != nil:
		return sourceGroup{}, err
	case len(resp.Groups) != 1:
		return sourceGroup{}, errNoGroupInResponse
	case resp.Groups[0].ErrorCode == errcode.GroupIDNotFound:
		return sourceGroup{}, nil
	case resp.Groups[0].ErrorCode != errcode.None:
		return sourceGroup{}, refused(nil, resp.Groups[0].ErrorCode)
	}
	return inState(resp.Groups[0].State), nil
}
