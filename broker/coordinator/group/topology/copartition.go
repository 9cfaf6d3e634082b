package topology

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// alignCopartitions gives the topics of each copartition group equal partition counts. It returns a problem if that is impossible.
func (p *plan) alignCopartitions() *Problem {
	for _, s := range p.subs {
		for _, c := range s.Copartitions {
			if problem := p.align(s, c); problem != nil {
				return problem
			}
		}
	}
	return nil
}

// align handles one copartition group. All its topics get the partition count of its source topics, which exist already. If it has only
// repartition topics, they get the count that the application has fixed for some of them, or else that of the largest.
func (p *plan) align(s *Subtopology, c Copartition) *Problem {
	sources, fixed, repartition := map[string]int32{}, map[string]int32{}, map[string]int32{}
	for _, i := range c.RepartitionSources {
		topic := s.RepartitionSources[i]
		repartition[topic.Name] = p.partitions(topic.Name)
		if topic.Partitions != 0 {
			fixed[topic.Name] = repartition[topic.Name]
		}
	}
	for _, i := range c.Sources {
		if _, ok := repartition[s.Sources[i]]; !ok {
			sources[s.Sources[i]] = p.partitions(s.Sources[i])
		}
	}
	var size int32
	switch {
	case !uniform(sources):
		return unequal(sources)
	case len(sources) > 0:
		size = largest(sources)
	case !uniform(fixed):
		return unequal(repartition)
	case len(fixed) > 0:
		size = largest(fixed)
	default:
		size = largest(repartition)
	}
	for _, name := range slices.Sorted(maps.Keys(repartition)) {
		if n, ok := fixed[name]; ok && n != size {
			return problemf(IncorrectlyPartitionedTopics, "Number of partitions [%d] of repartition topic [%s] doesn't match number of partitions [%d] of the source topic.", n, name, size)
		}
		p.decided[name] = size
	}
	return nil
}

func uniform(partitions map[string]int32) bool {
	most := largest(partitions)
	for _, n := range partitions {
		if n != most {
			return false
		}
	}
	return true
}

func largest(partitions map[string]int32) (most int32) {
	for _, n := range partitions {
		most = max(most, n)
	}
	return most
}

func unequal(partitions map[string]int32) *Problem {
	list := make([]string, 0, len(partitions))
	for _, name := range slices.Sorted(maps.Keys(partitions)) {
		list = append(list, fmt.Sprintf("%s=%d", name, partitions[name]))
	}
	return problemf(IncorrectlyPartitionedTopics, "Following topics do not have the same number of partitions: [{%s}]", strings.Join(list, ", "))
}
