package topology

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// plan has the intermediate results of Configure.
type plan struct {
	subs     []*Subtopology           // see kafkaOrder
	existing func(topic string) int32 // partitions of a topic; 0 if it does not exist
	decided  map[string]int32         // partitions of the internal topics that have been determined so far
}

// Configure determines the partition counts of internal topics and the number of tasks. The function partitions must return 0 for a
// topic that does not exist.
func Configure(subs []Subtopology, partitions func(topic string) int32) Configured {
	p := &plan{subs: kafkaOrder(subs), existing: partitions, decided: map[string]int32{}}
	for _, step := range []func() *Problem{p.check, p.findSources, p.sizeRepartitionTopics, p.alignCopartitions, p.sizeChangelogs, p.checkLimits} {
		if problem := step(); problem != nil {
			return Configured{Problem: problem}
		}
	}
	missing, problem := p.missing()
	if problem != nil {
		return Configured{Create: missing, Problem: problem}
	}
	configured := make([]ConfiguredSubtopology, 0, len(subs))
	for _, s := range p.subs {
		configured = append(configured, p.configured(s))
	}
	slices.SortFunc(configured, func(a, b ConfiguredSubtopology) int { return cmp.Compare(a.ID, b.ID) })
	return Configured{Subtopologies: configured}
}

func (p *plan) findSources() *Problem {
	missing := map[string]bool{}
	for _, s := range p.subs {
		for _, topic := range s.Sources {
			if p.existing(topic) <= 0 {
				missing[topic] = true
			}
		}
	}
	if len(missing) > 0 {
		return problemf(MissingSourceTopics, "Source topics %s are missing.", summary(slices.Sorted(maps.Keys(missing))))
	}
	return nil
}

// sizeChangelogs gives changelogs one partition for each task. A changelog can also be a source, so all tasks are counted first.
func (p *plan) sizeChangelogs() *Problem {
	sizes := map[string]int32{}
	for _, s := range p.subs {
		tasks := p.tasks(s)
		for _, topic := range s.Changelogs {
			sizes[topic.Name] = tasks
		}
	}
	maps.Copy(p.decided, sizes)
	return nil
}

// tasks returns the number of tasks of a subtopology: one for each partition of its largest source.
func (p *plan) tasks(s *Subtopology) (most int32) {
	for _, topic := range s.Sources {
		most = max(most, p.partitions(topic))
	}
	for _, topic := range s.RepartitionSources {
		most = max(most, p.partitions(topic.Name))
	}
	return most
}

// partitions returns the number of partitions that a topic has, or will have when it is created.
func (p *plan) partitions(topic string) int32 {
	if n := p.existing(topic); n > 0 {
		return n
	}
	return p.decided[topic]
}

// missing returns the internal topics that do not exist. The problem names them, or an existing one with a wrong partition count.
func (p *plan) missing() ([]Topic, *Problem) {
	internal := map[string]Topic{}
	for _, s := range p.subs {
		for _, topic := range slices.Concat(p.sized(s.RepartitionSources), p.sized(s.Changelogs)) {
			internal[topic.Name] = topic
		}
	}
	names := slices.Sorted(maps.Keys(internal))
	var missing []Topic
	for _, name := range names {
		topic := internal[name]
		switch found := p.existing(name); {
		case found <= 0:
			missing = append(missing, topic)
		case found != topic.Partitions:
			return nil, problemf(IncorrectlyPartitionedTopics, "Existing topic %s has different number of partitions: expected %d, found %d", name, topic.Partitions, found)
		}
	}
	if missing == nil {
		return nil, nil
	}
	names = names[:0]
	for i := range missing {
		names = append(names, missing[i].Name)
	}
	return missing, problemf(MissingInternalTopics, "Internal topics are missing: %s", summary(names))
}

// sized returns internal topics with their partition counts, by name.
func (p *plan) sized(topics []Topic) []Topic {
	sized := slices.SortedFunc(slices.Values(topics), func(a, b Topic) int { return cmp.Compare(a.Name, b.Name) })
	for i := range sized {
		if sized[i].Partitions == 0 {
			sized[i].Partitions = p.decided[sized[i].Name]
		}
	}
	return sized
}

func (p *plan) configured(s *Subtopology) ConfiguredSubtopology {
	return ConfiguredSubtopology{
		ID:                 s.ID,
		Tasks:              p.tasks(s),
		Stateful:           len(s.Changelogs) > 0,
		Sources:            set(s.Sources),
		RepartitionSources: p.sized(s.RepartitionSources),
		Changelogs:         p.sized(s.Changelogs),
		RepartitionSinks:   set(s.RepartitionSinks),
	}
}

func set(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

func problemf(status int8, format string, args ...any) *Problem {
	return &Problem{Status: status, Detail: fmt.Sprintf(format, args...)}
}

// summary returns the first names of a list, and the number of the others.
func summary(names []string) string {
	const most = 3
	if len(names) <= most {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d additional topics", strings.Join(names[:most], ", "), len(names)-most)
}
