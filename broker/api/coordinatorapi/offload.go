package coordinatorapi

import (
	"millrace/broker/request"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// loopEntriesMax is the number of topics, partitions or tasks in a request up to which an event loop handles it.
const loopEntriesMax = 2000

// runGroupRequest calls the handler of a request for one group. It must be called on the connection's event loop, and calls handle
// there unless the request is costly or the group's coordinator is busy with another step.
//
// Requests that change the members of a group count as costly whatever their size: one of them may end a rebalance or change the type of
// the group, which takes as long as the group is large.
func (h *Handlers) runGroupRequest(c request.Responder, id string, costly bool, handle func()) {
	if costly || h.groups.busy(id) {
		c.Offload(handle)
		return
	}
	handle()
}

// manyEntries reports whether a list and the lists in its elements have more than loopEntriesMax entries together.
func manyEntries[T any](list []T, inner func(*T) int) bool {
	n := len(list)
	for i := 0; i < len(list) && n <= loopEntriesMax; i++ {
		n += inner(&list[i])
	}
	return n > loopEntriesMax
}

func manyTasks(list []kmsg.TaskIDs) bool {
	return manyEntries(list, func(t *kmsg.TaskIDs) int { return len(t.Partitions) })
}
