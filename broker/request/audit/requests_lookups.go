package audit

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// lookups describes the reads with which tools prepare a change, and which need a permission on the cluster. A tool gives up when its
// read is denied, so only that denial can tell which user, quota or topic it was about.
var lookups = map[kmsg.Key]func(kmsg.Request) []Item{
	kmsg.DescribeUserSCRAMCredentials: usersToDescribe,
	kmsg.DescribeClientQuotas:         quotasToDescribe,
	kmsg.ListPartitionReassignments:   reassignmentsToList,
}

func usersToDescribe(req kmsg.Request) (items []Item) {
	for _, u := range req.(*kmsg.DescribeUserSCRAMCredentialsRequest).Users {
		items = append(items, NewItem(Resource(kmsg.ACLResourceTypeUser, u.Name), nil))
	}
	return items
}

func quotasToDescribe(req kmsg.Request) []Item {
	var parts []string
	for _, c := range req.(*kmsg.DescribeClientQuotasRequest).Components {
		name := Any
		if c.MatchType != kmsg.QuotasMatchTypeAny {
			name = orElse(c.Match, "<default>")
		}
		parts = append(parts, c.EntityType+"="+name)
	}
	if len(parts) == 0 {
		return nil
	}
	return []Item{NewItem("Quota:"+strings.Join(parts, ","), nil)}
}

func reassignmentsToList(req kmsg.Request) (items []Item) {
	for _, t := range req.(*kmsg.ListPartitionReassignmentsRequest).Topics {
		items = append(items, NewItem(topic(t.Topic), nil))
	}
	return items
}
