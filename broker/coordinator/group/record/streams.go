package record

import "millrace/broker/coordinator/group/topology"

// Kinds of records of a streams group.
const (
	KindStreamsEpoch       Kind = 17
	KindStreamsMember      Kind = 19
	KindStreamsTargetEpoch Kind = 20
	KindStreamsTarget      Kind = 21
	KindStreamsCurrent     Kind = 22
	KindTopology           Kind = 23
)

// StreamsEpoch is the epoch of a streams group, which rises when its members, its topology, the topics of that or the settings of
// assignments change.
type StreamsEpoch struct {
	Epoch int32
	Hash  int64 // tells the topics from what they were
	// Validated is the epoch of the topology whose topics were all there and as they must be; -1: they were not.
	Validated int32
	// Settings are those that the newest assignment was asked for with.
	Settings []topology.Setting
}

// Append implements Value.
func (e *StreamsEpoch) Append(b []byte) []byte {
	b = appendInt64(appendInt32(appendInt16(b, version), e.Epoch), e.Hash)
	tags, fields := byte(0), []byte(nil)
	if e.Validated != -1 {
		tags, fields = tags+1, appendTag(fields, 0, appendInt32(nil, e.Validated))
	}
	if e.Settings != nil {
		tags, fields = tags+1, appendTag(fields, 1, appendSettings(nil, e.Settings))
	}
	return append(append(b, tags), fields...)
}

func (r *Reader) streamsEpoch() *StreamsEpoch {
	e := &StreamsEpoch{Epoch: r.Int32(), Hash: r.Int64(), Validated: -1}
	r.Tags(true, func(tag uint32, field []byte) {
		f := NewReader(field)
		f.Flexible = true
		switch {
		case tag == 0:
			e.Validated = f.Int32()
		case tag == 1 && (len(field) != 1 || field[0] != 0): // else null
			e.Settings = f.settings()
		default:
			return
		}
		r.Require(f.Done("tag") == nil)
	})
	return e
}

// StreamsMember is a member of a streams group as it has introduced itself. Empty strings stand for null.
type StreamsMember struct {
	InstanceID, RackID   string
	ClientID, ClientHost string
	RebalanceTimeout     int32 // milliseconds
	TopologyEpoch        int32
	ProcessID            string // several members may be threads of one process
	Endpoint             *Endpoint
	Tags                 []topology.Setting // ascending by name
}

// Endpoint is where an application answers questions about its state.
type Endpoint struct {
	Host string
	Port uint16
}

// Append implements Value.
func (m *StreamsMember) Append(b []byte) []byte {
	b = appendOptional(appendOptional(appendInt16(b, version), m.InstanceID), m.RackID)
	b = appendText(appendText(b, m.ClientID), m.ClientHost)
	b = appendText(appendInt32(appendInt32(b, m.RebalanceTimeout), m.TopologyEpoch), m.ProcessID)
	if m.Endpoint == nil {
		b = append(b, 0xff)
	} else {
		b = append(appendInt16(appendText(append(b, 1), m.Endpoint.Host), int16(m.Endpoint.Port)), 0)
	}
	return append(appendSettings(b, m.Tags), 0)
}

func (r *Reader) streamsMember() *StreamsMember {
	m := &StreamsMember{
		InstanceID: r.OptionalText(), RackID: r.OptionalText(), ClientID: r.Text(), ClientHost: r.Text(),
		RebalanceTimeout: r.Int32(), TopologyEpoch: r.Int32(), ProcessID: r.Text(),
	}
	if r.Int8() >= 0 { // else null
		m.Endpoint = &Endpoint{Host: r.Text(), Port: uint16(r.Int16())}
		r.Tags(true, nil)
	}
	m.Tags = r.settings()
	r.Tags(true, nil)
	return m
}

// StreamsTarget is what a member shall run.
type StreamsTarget struct{ Tasks TaskSet }

// Append implements Value.
func (t *StreamsTarget) Append(b []byte) []byte {
	return append(t.Tasks.append(appendInt16(b, version), false), 0)
}

// StreamsCurrent is what a member runs now. See Current.
type StreamsCurrent struct {
	Epoch, Previous    int32
	State              State
	Assigned, Revoking TaskSet
}

// Append implements Value.
func (c *StreamsCurrent) Append(b []byte) []byte {
	b = append(appendInt32(appendInt32(appendInt16(b, version), c.Epoch), c.Previous), byte(c.State))
	return append(c.Revoking.append(c.Assigned.append(b, true), true), 0)
}

func (r *Reader) streamsCurrent() *StreamsCurrent {
	c := &StreamsCurrent{Epoch: r.Int32(), Previous: r.Int32(), State: State(r.Int8())}
	c.Assigned, c.Revoking = r.taskSet(c.Epoch), r.taskSet(c.Epoch)
	r.Tags(true, nil)
	return c
}

// Topology is the description of the application that a streams group runs.
type Topology struct {
	Epoch         int32
	Subtopologies []topology.Subtopology
}

// Append implements Value.
func (t *Topology) Append(b []byte) []byte {
	b = appendLen(appendInt32(appendInt16(b, version), t.Epoch), len(t.Subtopologies))
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		b = appendTexts(appendTexts(appendText(b, s.ID), s.Sources), s.SourceRegexes)
		b = appendTopics(appendTexts(appendTopics(b, s.Changelogs), s.RepartitionSinks), s.RepartitionSources)
		b = appendLen(b, len(s.Copartitions))
		for _, c := range s.Copartitions {
			b = append(appendInt16s(appendInt16s(appendInt16s(b, c.Sources), c.SourceRegexes), c.RepartitionSources), 0)
		}
		b = append(b, 0)
	}
	return append(b, 0)
}

func (r *Reader) topology() *Topology {
	t := &Topology{Epoch: r.Int32()}
	for range r.ArrayLen() {
		s := topology.Subtopology{
			ID: r.Text(), Sources: r.Texts(), SourceRegexes: r.Texts(),
			Changelogs: r.topics(), RepartitionSinks: r.Texts(), RepartitionSources: r.topics(),
		}
		for range r.ArrayLen() {
			s.Copartitions = append(s.Copartitions, topology.Copartition{Sources: r.int16s(), SourceRegexes: r.int16s(), RepartitionSources: r.int16s()})
			r.Tags(true, nil)
			if r.Failed() {
				break
			}
		}
		r.Tags(true, nil)
		if r.Failed() {
			break
		}
		t.Subtopologies = append(t.Subtopologies, s)
	}
	r.Tags(true, nil)
	return t
}

func appendTopics(b []byte, list []topology.Topic) []byte {
	b = appendLen(b, len(list))
	for i := range list {
		t := &list[i]
		b = appendInt16(appendInt32(appendText(b, t.Name), t.Partitions), t.Replicas)
		b = append(appendSettings(b, t.Settings), 0)
	}
	return b
}

func (r *Reader) topics() []topology.Topic {
	var list []topology.Topic
	for range r.ArrayLen() {
		list = append(list, topology.Topic{Name: r.Text(), Partitions: r.Int32(), Replicas: r.Int16(), Settings: r.settings()})
		r.Tags(true, nil)
		if r.Failed() {
			break
		}
	}
	return list
}

// appendSettings writes names with values.
func appendSettings(b []byte, list []topology.Setting) []byte {
	b = appendLen(b, len(list))
	for _, s := range list {
		b = append(appendText(appendText(b, s.Name), s.Value), 0)
	}
	return b
}

func (r *Reader) settings() []topology.Setting {
	var list []topology.Setting
	for range r.ArrayLen() {
		list = append(list, topology.Setting{Name: r.Text(), Value: r.Text()})
		r.Tags(true, nil)
		if r.Failed() {
			break
		}
	}
	return list
}

func appendInt16s(b []byte, list []int16) []byte {
	b = appendLen(b, len(list))
	for _, n := range list {
		b = appendInt16(b, n)
	}
	return b
}

func (r *Reader) int16s() []int16 {
	var list []int16
	for range r.ArrayLen() {
		list = append(list, r.Int16())
		if r.Failed() {
			break
		}
	}
	return list
}
