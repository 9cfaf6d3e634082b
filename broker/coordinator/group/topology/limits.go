package topology

// Limits of a topology. Kafka has none. They bound the memory of a group and the time of one of its steps.
const (
	// SubtopologiesMax is the number of subtopologies.
	SubtopologiesMax = 10_000
	// EntriesMax is the number of entries in the lists of all subtopologies: topics, their settings, and copartition groups with their topics.
	EntriesMax = 50_000
	// TasksMax is the number of active tasks.
	TasksMax = 100_000
	// InputsMax is the number of partitions that all tasks read.
	InputsMax = 1_000_000
)

// checkLimits returns a problem if the topology has more than TasksMax tasks or InputsMax input partitions.
func (p *plan) checkLimits() *Problem {
	var tasks, inputs int64
	for _, s := range p.subs {
		tasks += int64(p.tasks(s))
		for _, topic := range s.Sources {
			inputs += int64(p.partitions(topic))
		}
		for _, topic := range s.RepartitionSources {
			inputs += int64(p.partitions(topic.Name))
		}
	}
	switch {
	case tasks > TasksMax:
		return problemf(Invalid, "The topology has %d tasks; a streams group may have at most %d.", tasks, TasksMax)
	case inputs > InputsMax:
		return problemf(Invalid, "The tasks of the topology read %d partitions; those of a streams group may read at most %d.", inputs, InputsMax)
	}
	return nil
}
