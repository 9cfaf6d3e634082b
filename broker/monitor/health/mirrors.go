package health

import "slices"

// mirrors reports what stops the mirrors. Several nodes may have found the same problem.
func mirrors(r *report) {
	for _, n := range r.Nodes {
		for _, line := range n.MirrorProblems {
			if !slices.Contains(r.lines, line) {
				r.add("%s", line)
			}
		}
	}
}
