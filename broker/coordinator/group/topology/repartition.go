package topology

import "container/heap"

// sizeRepartitionTopics determines the partition counts of repartition topics. Each gets the count that the application has fixed, or
// else that of the largest source of the subtopology that writes to it. Kafka repeats passes over all subtopologies, and handles each in
// the first pass in which the count of any of its sources is known. Sources whose count becomes known later are ignored. This function
// handles the subtopologies in the same order, but visits each only once, so that long chains do not take quadratic time.
func (p *plan) sizeRepartitionTopics() *Problem {
	readers := map[string][]int{}
	for i, s := range p.subs {
		for _, topic := range s.RepartitionSources {
			readers[topic.Name] = append(readers[topic.Name], i)
			if topic.Partitions != 0 {
				p.decided[topic.Name] = topic.Partitions
			}
		}
	}
	due, turns := make([]bool, len(p.subs)), &turns{} // due[i]: subtopology i has been handled or is in turns
	for i, s := range p.subs {
		if p.largestKnown(s) > 0 {
			due[i] = true
			heap.Push(turns, i)
		}
	}
	for turns.Len() > 0 {
		turn := heap.Pop(turns).(int)
		at := turn % len(p.subs)
		size := p.largestKnown(p.subs[at])
		for _, sink := range p.subs[at].RepartitionSinks {
			if p.decided[sink] != 0 {
				continue
			}
			p.decided[sink] = size
			for _, reader := range readers[sink] {
				if due[reader] {
					continue
				}
				due[reader] = true
				next := turn - at + reader
				if reader < at {
					next += len(p.subs) // in the next pass
				}
				heap.Push(turns, next)
			}
		}
	}
	return p.findUnsized()
}

// largestKnown returns the partition count of the largest source whose count is known; 0 if there is none.
func (p *plan) largestKnown(s *Subtopology) (most int32) {
	for _, topic := range s.RepartitionSources {
		most = max(most, p.decided[topic.Name])
	}
	for _, topic := range s.Sources {
		most = max(most, p.existing(topic))
	}
	return most
}

func (p *plan) findUnsized() *Problem {
	for _, s := range p.subs {
		for _, sink := range s.RepartitionSinks {
			if p.decided[sink] == 0 {
				return problemf(Invalid, "Failed to compute number of partitions for all repartition topics. There may be loops in the topology that cannot be resolved.")
			}
		}
	}
	for _, s := range p.subs {
		for _, topic := range s.RepartitionSources {
			if p.decided[topic.Name] == 0 {
				return problemf(Invalid, "Failed to compute number of partitions for all repartition topics, because a repartition source topic is never used as a sink topic.")
			}
		}
	}
	return nil
}

// turns is a heap of the subtopologies to handle next. Each element is the number of the pass times len(subs), plus the index in subs.
type turns []int

func (t *turns) Len() int           { return len(*t) }
func (t *turns) Less(i, j int) bool { return (*t)[i] < (*t)[j] }
func (t *turns) Swap(i, j int)      { (*t)[i], (*t)[j] = (*t)[j], (*t)[i] }

// Push implements heap.Interface.
func (t *turns) Push(turn any) { *t = append(*t, turn.(int)) }

// Pop implements heap.Interface.
func (t *turns) Pop() any {
	last := (*t)[len(*t)-1]
	*t = (*t)[:len(*t)-1]
	return last
}
