package health

import "fmt"

// producerShortages reports the nodes that refuse new producers for lack of memory, or soon will.
func producerShortages(r *report) {
	for _, n := range r.Nodes {
		s := n.ProducerShortage
		if s == nil {
			continue
		}
		refuses, whose := "at 100 % it refuses", ""
		if s.Bytes >= s.Limit {
			refuses = "it refuses"
		}
		if s.Topic != "" {
			whose = fmt.Sprintf(" of topic %s", s.Topic)
		}
		r.add("node %d uses %d %% of its memory for producers: %s new producers%s; make the applications reuse their producers, or run: "+
			"millrace config set broker millrace.producer.memory.bytes=%d", n.ID, 100*s.Bytes/max(s.Limit, 1), refuses, whose, 2*max(s.Bytes, s.Limit))
	}
}
