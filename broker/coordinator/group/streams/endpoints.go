package streams

import (
	"cmp"
	"slices"

	"millrace/broker/coordinator/group/record"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// placeEntry is an endpoint with its partitions, as responses have it.
type placeEntry = kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint

// places has the endpoints at which instances of the application can query the state of each partition.
type places struct {
	// epoch increases with each change. Members that send another epoch get the list.
	epoch int32
	list  []*place     // ascending by endpoint
	all   []placeEntry // nil if it must be put together; responses share it
}

// place is one endpoint. The members of one process share an endpoint and have one entry together, because clients up to 4.3.1 use only
// the last entry of an endpoint.
type place struct {
	at      record.Endpoint
	members map[*member]struct{}
	entry   *placeEntry // nil if it must be computed
}

// forget must be called when the topics of the topology have changed.
func (p *places) forget() {
	p.epoch, p.all = p.epoch+1, nil
	for _, x := range p.list {
		x.entry = nil
	}
}

// changed must be called when a member has joined, left or got other tasks. present is false if the member's record is about to be
// removed or replaced.
func (p *places) changed(m *member, present bool) {
	if m.sub == nil || m.sub.Endpoint == nil {
		return
	}
	i, found := slices.BinarySearchFunc(p.list, *m.sub.Endpoint, func(x *place, at record.Endpoint) int {
		return cmp.Or(cmp.Compare(x.at.Host, at.Host), cmp.Compare(x.at.Port, at.Port))
	})
	if !found {
		p.list = slices.Insert(p.list, i, &place{at: *m.sub.Endpoint, members: map[*member]struct{}{}})
	}
	x := p.list[i]
	p.epoch, p.all, x.entry = p.epoch+1, nil, nil
	if present {
		x.members[m] = struct{}{}
	} else if delete(x.members, m); len(x.members) == 0 {
		p.list = slices.Delete(p.list, i, i+1)
	}
}

// endpoints returns the partitions whose state is at each endpoint. It computes only the entries that have changed.
func (g *Group) endpoints(s *Step) []placeEntry {
	p := &g.places
	if p.all == nil {
		p.all = make([]placeEntry, len(p.list))
		for i, x := range p.list {
			if x.entry == nil {
				x.entry = g.entryOf(s, x)
			}
			p.all[i] = *x.entry
		}
	}
	return p.all
}

func (g *Group) entryOf(s *Step, x *place) *placeEntry {
	var active, standby []record.Task
	for m := range x.members {
		has := &m.at().Assigned
		active, standby = append(active, has.Active...), append(standby, has.Standby...)
	}
	e := kmsg.NewStreamsGroupHeartbeatResponsePartitionsByUserEndpoint()
	e.UserEndpoint.Host, e.UserEndpoint.Port = x.at.Host, x.at.Port
	g.sources(s, record.SortTasks(active), func(topic string, partitions []int32) {
		p := kmsg.NewStreamsGroupHeartbeatResponsePartitionsByUserEndpointActivePartition()
		p.Topic, p.Partitions = topic, partitions
		e.ActivePartitions = append(e.ActivePartitions, p)
	})
	g.sources(s, record.SortTasks(standby), func(topic string, partitions []int32) {
		p := kmsg.NewStreamsGroupHeartbeatResponsePartitionsByUserEndpointStandbyPartition()
		p.Topic, p.Partitions = topic, partitions
		e.StandbyPartitions = append(e.StandbyPartitions, p)
	})
	return &e
}

// sources calls f with the partitions that the tasks read. Tasks above the number of a topic's partitions do not read it.
func (g *Group) sources(s *Step, list record.Tasks, f func(topic string, partitions []int32)) {
	for _, ids := range taskIDs(list) {
		sub := g.configured.subtopology(ids.SubtopologyID)
		if sub == nil {
			continue // a topic has changed, and the next assignment will not have these tasks
		}
		read := func(topic string) {
			_, partitions, _ := s.Topics.Topic(topic)
			if n, _ := slices.BinarySearch(ids.Partitions, partitions); n > 0 {
				f(topic, ids.Partitions[:n])
			}
		}
		for _, topic := range sub.Sources {
			read(topic)
		}
		for _, t := range sub.RepartitionSources {
			read(t.Name)
		}
	}
}
