package plan

import (
	"cmp"
	"slices"
)

// exchange evens out the outgoing rates where no single move does, because the node that sends too little already has many leaders.
// That node becomes the preferred leader of a busy partition, and gives a quiet one back.
type exchange struct {
	r     *round
	nodes *group
	// offers has the partitions that one node leads and another one follows, the quietest first.
	offers map[[2]*node][]*part
}

// exchangeLeaders plans the exchanges that lower the score of the nodes, and reports whether there are any.
func exchangeLeaders(r *round, nodes *group) bool {
	if !anyOff([]*group{nodes}, near) {
		return false
	}
	x, first := exchange{r, nodes, map[[2]*node][]*part{}}, len(r.Moves)
	free := x.freeParts()
	for _, p := range free {
		for _, s := range p.slots[1:] {
			if between := [2]*node{p.slots[0].node, s.node}; r.mayLead(s) {
				x.offers[between] = append(x.offers[between], p)
			}
		}
	}
	for _, p := range slices.Backward(free) {
		for _, s := range p.slots[1:] {
			if !p.touched && r.mayLead(s) && x.try(p, s) {
				break
			}
		}
	}
	return len(r.Moves) > first
}

// freeParts returns the partitions whose preferred leader may change, the quietest first.
func (x exchange) freeParts() (free []*part) {
	for i := range x.r.parts {
		if p := &x.r.parts[i]; x.r.mayReorder(p) {
			free = append(free, p)
		}
	}
	slices.SortStableFunc(free, func(a, b *part) int { return cmp.Compare(sent(a), sent(b)) })
	return free
}

func sent(p *part) float64 { return p.weight(true)[outgoing] }

// mayReorder reports whether balance may change the order of a partition's replicas.
func (r *round) mayReorder(p *part) bool {
	return p.whole() && !p.touched && !p.topic.exempt && !r.rests(p) && (r.mem.asked || !p.topic.Internal)
}

func (r *round) mayLead(s slot) bool {
	return s.node.usable() && !s.dir.Full && (r.mem.asked || !s.node.lags)
}

// try gives a partition to one of its followers, for one that sends at most half as much. It plans both moves or none.
func (x exchange) try(busy *part, follower slot) bool {
	from, to := busy.slots[0].node, follower.node
	back := [2]*node{to, from}
	offers := x.offers[back]
	for len(offers) > 0 && offers[0].slots[0].node != to {
		offers = offers[1:]
	}
	if x.offers[back] = offers; len(offers) == 0 || x.nodes.pair(&from.bin, &to.bin).wanted&(1<<outgoing) == 0 {
		return false
	}
	quiet := offers[0]
	gain, _ := x.nodes.gain(&from.bin, &to.bin, &load{outgoing: sent(busy) - sent(quiet)})
	if gain <= noise || 2*sent(quiet) > sent(busy) || !x.r.forecast && len(x.r.Moves)+2 > movesMax {
		return false
	}
	return x.r.take(option{p: busy, to: follower.dir}, Reorder) && x.r.take(option{p: quiet, to: quiet.slots[quiet.at(from)].dir}, Reorder)
}
