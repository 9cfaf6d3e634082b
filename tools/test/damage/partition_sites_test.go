package damage

import (
	"path/filepath"
	"slices"
	"strings"
)

// The files of a partition.
const (
	sealed    = "sealed segment" // of the topic "kept": with stubs
	active    = "active segment"
	keptBatch = "batch in a kept file"
	index     = "index"
	folder    = "partition's folder"
)

// The fields that choose a batch, or that the judge knows.
const (
	baseOffset = "base offset"
	lastOffset = "base offset of the last batch"
	marker     = "transaction marker"
)

// partitionSite is a field in a file of a partition.
type partitionSite struct {
	file, field string
	pos         int64 // in the batch, or in the index
	faults      []fault
}

func partitionSites(topic string) []partitionSite {
	sites := []partitionSite{{folder, "all", 0, []fault{remove}}}
	addBatch := func(file string, faults []fault) {
		sites = append(sites,
			partitionSite{file, baseOffset, 7, bitFaults}, partitionSite{file, "length", 10, faults}, partitionSite{file, "leader epoch", 13, bitFaults},
			partitionSite{file, "magic byte", 16, bitFaults}, partitionSite{file, "CRC", 18, bitFaults}, partitionSite{file, "records", 76, bitFaults})
	}
	addBatch(sealed, allFaults)
	sites = append(sites, partitionSite{sealed, lastOffset, 6, bitFaults})
	if topic == kept { // few stubs fill no block of an active segment, and get no index; nodeSites cuts and removes kept files
		addBatch(keptBatch, blockFaults)
		return append(sites, partitionSite{keptBatch, "block of records", 4500, blockFaults})
	}
	addBatch(active, allFaults)
	if topic == transactional {
		sites = append(sites, partitionSite{sealed, marker, 69, bitFaults})
	}
	return append(sites, partitionSite{index, "entries", 50, allFaults})
}

// takesAll reports whether a fault leaves no other place of the same kind in a partition.
func (s partitionSite) takesAll(f fault) bool {
	return s.file == folder || s.file == active && (f == cut || f == remove)
}

// candidates returns the batches that have the site, by segment.
func (s partitionSite) candidates(topic string, segments [][]stored) (found [][]stored) {
	if s.file == active {
		segments = segments[len(segments)-1:]
	} else {
		segments = segments[:len(segments)-1]
	}
	for _, batches := range segments {
		if s.field == lastOffset {
			batches = batches[max(0, len(batches)-1):]
		}
		batches = slices.DeleteFunc(slices.Clone(batches), func(b stored) bool {
			return b.from+76 >= b.to || b.marker != (s.field == marker) && s.field != lastOffset || topic == kept && b.kept.file == ""
		})
		if len(batches) > 0 {
			found = append(found, batches)
		}
	}
	return found[max(0, len(found)-3):]
}

// choose returns the first, second or third of three different batches. They share a segment if the fault leaves the rest of it.
func (s partitionSite) choose(topic string, segments [][]stored, f fault, which int) stored {
	if f == cut || f == remove || s.field == lastOffset || topic == kept {
		batches := segments[which%len(segments)]
		return batches[len(batches)/2]
	}
	batches := segments[len(segments)/2]
	return batches[len(batches)*(2*which+1)/6]
}

func (s partitionSite) placeIn(b stored) place {
	switch s.file {
	case keptBatch:
		return place{b.kept.file, b.kept.from + s.pos}
	case index:
		return place{strings.TrimSuffix(b.file, ".log") + ".index", s.pos}
	case folder:
		return place{file: filepath.Dir(b.file)}
	default:
		return place{b.file, b.from + s.pos}
	}
}

// damagePartition causes the fault of a cell on each victim.
func (t *trial) damagePartition(c *cell, s partitionSite) {
	p := c.partitions[0]
	var b stored
	for i, n := range t.victims() {
		segments := s.candidates(p.topic, t.layouts[i][p.String()])
		if len(segments) == 0 {
			t.t.Fatalf("node %d has no place for %v", n.id, c)
		}
		all := slices.Concat(segments...)
		if same := slices.IndexFunc(all, func(o stored) bool { return o.base >= b.base }); i > 0 && t.role == samePlace && same >= 0 {
			b = all[same]
		} else {
			b = s.choose(p.topic, segments, c.fault, (i+1)%3)
		}
		t.damage(c, n, s.placeIn(b))
	}
}
