package plan

import "math"

// figure is one measure of load.
type figure int

const (
	stored   figure = iota // bytes of the replicas
	incoming               // produce rate of the replicas
	outgoing               // rate from the preferred leaders to consumers and followers
	replicas
	leaders // preferred ones
	figures
)

var figureNames = [figures]string{"share of disk", "produce rate", "outgoing rate", "number of replicas", "number of leaders"}

// load has a value for each figure.
type load [figures]float64

func (l *load) add(w *load, sign float64) {
	for f := range l {
		l[f] += sign * w[f]
	}
}

// weight returns what one replica adds to the load.
func (p *part) weight(leads bool) load {
	w := load{stored: float64(p.size), incoming: p.rate.In, replicas: 1}
	if leads {
		w[outgoing], w[leaders] = p.rate.Out+p.rate.In*float64(len(p.slots)-1), 1
	}
	return w
}

// Distances from a goal, as parts of it.
const (
	farOff = 0.20 // automatic balance begins
	near   = 0.10 // balance ends
)

// Differences below these floors are ignored. A command looks more closely than automatic balance.
var (
	automaticFloors = load{1 << 30, 1 << 20, 1 << 20, 1, 1}
	askedFloors     = load{1 << 20, 16 << 10, 16 << 10, 1, 1}
)

// bin is a node or a directory, as balance sees it.
type bin struct {
	node *node
	dir  *dir // nil for a node
	// parts has the ids of its partitions. It may also have some that have left, and some twice.
	parts  []int32
	cursor int // how far the search has got in parts
	// goal is its fair part of the load. unit is the distance that adds 1 to the score, or 0 for a figure that does not count.
	load, goal, unit load
}

// capacity returns the size of the bin's file systems, or 0 if that is not known.
func (b *bin) capacity() (bytes float64) {
	for _, d := range b.node.dirs {
		if d == b.dir || b.dir == nil && d.open() {
			bytes += float64(d.Total) / float64(len(d.members))
		}
	}
	return bytes
}

// group is a set of bins that should have equal load. Its score is the sum of the squared distances from the goals, in units.
type group struct {
	bins   []*bin
	floors load
	// exact: the numbers of replicas and leaders must end at most 1 apart, where that copies next to nothing.
	exact bool
}

// newGroup sets the goals of bins for some figures. Bytes are shared by capacity, and the rest equally. Only numbers count if
// a bin has not reported its size.
func newGroup(bins []*bin, asked bool, counted ...figure) *group {
	g := &group{bins: bins, floors: automaticFloors, exact: asked}
	if asked {
		g.floors = askedFloors
	}
	var sum load
	capacity, sized := 0.0, true
	for _, b := range bins {
		sum.add(&b.load, 1)
		capacity, sized = capacity+b.capacity(), sized && b.capacity() > 0
	}
	for _, b := range bins {
		b.goal, b.unit = load{}, load{}
		for _, f := range counted {
			if f < replicas && !sized {
				continue
			}
			if b.goal[f] = sum[f] / float64(len(bins)); f == stored {
				b.goal[f] = sum[f] * b.capacity() / capacity
			}
			b.unit[f] = max(b.goal[f], g.floors[f]/farOff)
		}
	}
	return g
}

// tolerance returns the distance from its goal that a bin may have.
func (g *group) tolerance(b *bin, f figure, part float64) float64 {
	return max(part*b.goal[f], g.floors[f])
}

// off returns a figure of a bin that is further from its goal than part of that, or false.
func (g *group) off(b *bin, part float64) (figure, bool) {
	for f := range figures {
		if b.unit[f] > 0 && math.Abs(b.load[f]-b.goal[f]) > g.tolerance(b, f, part) {
			return f, true
		}
	}
	return 0, false
}

// motives is a set of figures that justify a move.
type motives uint8

const rateMotives = motives(1)<<incoming | motives(1)<<outgoing

// pair is a source and a target with the figures in which the source has too much or the target too little. slight are
// the numbers that differ by 2 or more although they are near their goals.
type pair struct {
	from, to       *bin
	wanted, slight motives
}

func (g *group) pair(from, to *bin) pair {
	p := pair{from: from, to: to}
	for f := range figures {
		if from.unit[f] == 0 {
			continue
		}
		over, under := from.load[f]-from.goal[f], to.goal[f]-to.load[f]
		switch {
		case f >= replicas && over+under < 1.5:
		case (over >= g.tolerance(from, f, near) || under >= g.tolerance(to, f, near)) && over/from.unit[f]+under/to.unit[f] >= near:
			p.wanted |= 1 << f
		case f >= replicas && g.exact:
			p.slight |= 1 << f
		}
	}
	return p
}

// gain returns by how much the score falls if a weight goes from one bin to the other, and the figures that improve. It is 0
// if the move would worsen a figure that ends far off.
func (g *group) gain(from, to *bin, w *load) (gain float64, better motives) {
	for f := range figures {
		if w[f] == 0 || from.unit[f] == 0 {
			continue
		}
		a, b := from.load[f]-from.goal[f], to.load[f]-to.goal[f]
		part := w[f]*(2*a-w[f])/(from.unit[f]*from.unit[f]) - w[f]*(2*b+w[f])/(to.unit[f]*to.unit[f])
		switch {
		case part > 0:
			better |= 1 << f
		case w[f] < askedFloors[f]/16: // too little to worsen anything
		case part < -noise && (w[f]-a > g.tolerance(from, f, farOff) || b+w[f] > g.tolerance(to, f, farOff)):
			return 0, 0
		}
		gain += part
	}
	return gain, better
}

// length returns the size of a weight in a bin's units. The gain of a move divided by it is highest for replicas whose
// figures have the proportions that the bins lack.
func (b *bin) length(w *load) (sum float64) {
	for f := range figures {
		if b.unit[f] > 0 {
			sum += w[f] * w[f] / (b.unit[f] * b.unit[f])
		}
	}
	return math.Sqrt(sum)
}

// noise is a change of the score that rounding may have caused.
const noise = 1e-13
