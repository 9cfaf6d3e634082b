package topology

// check returns a problem if the topology is invalid whatever topics exist. The later steps rely on its unique names and valid indexes.
func (p *plan) check() *Problem {
	ids, repartition := map[string]bool{}, map[string]int32{}
	for _, s := range p.subs {
		if ids[s.ID] {
			return problemf(Invalid, "Subtopology %s is described twice.", s.ID)
		}
		ids[s.ID] = true
		if problem := s.check(); problem != nil {
			return problem
		}
		for _, topic := range s.RepartitionSources {
			if n, ok := repartition[topic.Name]; ok && n != topic.Partitions {
				return problemf(Invalid, "Repartition topic %s is described with %d and with %d partitions.", topic.Name, min(n, topic.Partitions), max(n, topic.Partitions))
			}
			repartition[topic.Name] = topic.Partitions
		}
	}
	return nil
}

func (s *Subtopology) check() *Problem {
	switch {
	case len(s.SourceRegexes) > 0:
		return problemf(Invalid, "Regular expressions for source topics are not supported yet.")
	case len(s.Sources)+len(s.RepartitionSources) == 0:
		return problemf(Invalid, "No source topics found for subtopology %s", s.ID)
	}
	for _, topic := range s.Changelogs {
		if topic.Partitions != 0 {
			return problemf(Invalid, "Changelog topic %s must have an undefined partition count, but it is set to %d.", topic.Name, topic.Partitions)
		}
	}
	for _, topics := range [][]Topic{s.RepartitionSources, s.Changelogs} {
		names := make(map[string]bool, len(topics))
		for _, topic := range topics {
			switch {
			case names[topic.Name]:
				return problemf(Invalid, "Subtopology %s describes topic %s twice.", s.ID, topic.Name)
			case topic.Partitions < 0:
				return problemf(Invalid, "Repartition topic %s cannot have %d partitions.", topic.Name, topic.Partitions)
			}
			names[topic.Name] = true
		}
	}
	for _, c := range s.Copartitions {
		if outside(c.Sources, len(s.Sources)) || outside(c.SourceRegexes, 0) || outside(c.RepartitionSources, len(s.RepartitionSources)) {
			return problemf(Invalid, "Subtopology %s has no source topic for an index in its copartition groups.", s.ID)
		}
	}
	return nil
}

func outside(indexes []int16, n int) bool {
	for _, i := range indexes {
		if i < 0 || int(i) >= n {
			return true
		}
	}
	return false
}
