package share

// Dead is a series of records that wait for their dead letters.
type Dead struct {
	Range
	Rejected bool // by a member; otherwise the records have reached the delivery limit
}

// givenUp returns the state of records that must not be delivered again, although no member has accepted them.
func (p *Partition) givenUp() State {
	if p.limits.DeadLetters {
		return Archiving
	}
	return Archived
}

// Dead returns the first records that wait for their dead letters, at most most of them. It leaves out those whose state the
// coordinator does not have yet, because another leader would deliver them again.
func (p *Partition) Dead(most int64) (dead []Dead) {
	for i := 0; i < len(p.runs) && most > 0; i++ {
		if r := &p.runs[i]; r.state == Archiving && r.savedBy <= p.confirmed {
			last := min(r.last, r.first+most-1)
			dead, most = append(dead, Dead{Range{r.first, last, r.deliveries}, r.rejected}), most-(last-r.first+1)
		}
	}
	return dead
}

// Bury archives those records of a result of Dead that lie below an offset. Their dead letters are written.
func (p *Partition) Bury(dead []Dead, below int64) {
	for _, d := range dead {
		last := min(d.Last, below-1)
		for i := p.cut(d.First); i < len(p.runs) && p.runs[i].first <= last; i++ {
			if p.runs[i].state == Archiving {
				p.cut(min(last, p.runs[i].last) + 1)
				p.runs[i].finish(Archived)
				p.stale = true
			}
		}
	}
	p.tidy()
}
