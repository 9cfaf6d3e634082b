package coordinatorapi

import (
	"millrace/broker/coordinator/group"
	"millrace/broker/request"
	"millrace/broker/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// describableTag is the tagged field of a ListGroups request that asks only for the groups that the client may describe. It has no value.
// Kafka's protocol has no other way to find those without a denial for each of the rest.
const describableTag = 0x4d44

// ListDescribableGroups returns a request for the groups that the client may describe together with the topics that their members are
// assigned. A broker that does not know the tagged field lists the groups as usual.
func ListDescribableGroups() *kmsg.ListGroupsRequest {
	req := kmsg.NewPtrListGroupsRequest()
	req.UnknownTags.Set(describableTag, nil)
	return req
}

func asksForDescribable(req *kmsg.ListGroupsRequest) (asks bool) {
	req.UnknownTags.Each(func(tag uint32, _ []byte) { asks = asks || tag == describableTag })
	return asks
}

// mayDescribeWhole reports whether a client may describe a group, and the topics that its members are assigned. It takes the lock of the
// group's coordinator.
func (h *Handlers) mayDescribeWhole(rc *request.Context, id string) bool {
	if !h.acls.Allowed(rc, acl.Describe, acl.Group, id) {
		return false
	}
	var summary *group.Summary
	if c, _ := h.groups.coordinatorOf(id); c != nil {
		c.View(func(m *group.Machine) { summary = m.Summary(id) })
	}
	if summary == nil {
		return true
	}
	summary.Complete()
	for _, m := range summary.Members {
		for topic := range m.Assigned {
			if !h.acls.Allowed(rc, acl.Describe, acl.Topic, topic) {
				return false
			}
		}
	}
	return true
}
