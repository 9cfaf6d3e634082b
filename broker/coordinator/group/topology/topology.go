package topology

// Values of Problem.Status. Except for Invalid they are the status codes of Kafka's heartbeat.
const (
	MissingSourceTopics          int8 = 1
	IncorrectlyPartitionedTopics int8 = 2
	MissingInternalTopics        int8 = 3

	// Invalid means that the topology is invalid whatever topics exist, or has too many tasks. The request that contains it is refused with
	// STREAMS_INVALID_TOPOLOGY.
	Invalid int8 = -1
)

// Setting is a setting of an internal topic.
type Setting struct{ Name, Value string }

// Topic is an internal topic.
type Topic struct {
	Name       string
	Partitions int32 // 0 means that the number depends on the sources
	Replicas   int16 // 0 means the broker's default
	Settings   []Setting
}

// Copartition is a group of topics that must have equal partition counts. It has indexes into the lists of its subtopology.
type Copartition struct{ Sources, SourceRegexes, RepartitionSources []int16 }

// Subtopology is a part of a topology as the application has sent it. The caller must check the names of its topics.
type Subtopology struct {
	ID                     string
	Sources, SourceRegexes []string // regular expressions are Invalid, because Kafka does not support them yet
	Changelogs             []Topic  // Partitions must be 0: changelogs have one for each task
	RepartitionSinks       []string
	RepartitionSources     []Topic
	Copartitions           []Copartition
}

// Problem is the reason why an application gets no tasks. Detail has Kafka's text.
type Problem struct {
	Status int8
	Detail string
}

// Configured is the result of Configure.
type Configured struct {
	Subtopologies []ConfiguredSubtopology // by id; empty if there is a Problem
	Create        []Topic                 // missing internal topics, by name; empty unless the Problem is MissingInternalTopics
	Problem       *Problem
}

// ConfiguredSubtopology is a subtopology with its number of tasks and its partition counts. Its lists are sorted by name.
type ConfiguredSubtopology struct {
	ID                             string
	Tasks                          int32
	Stateful                       bool
	Sources                        []string
	RepartitionSources, Changelogs []Topic
	RepartitionSinks               []string
}
