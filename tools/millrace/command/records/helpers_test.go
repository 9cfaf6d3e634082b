package records

import (
	"strings"
)

// notesIn returns the notices among what a command has said.
func notesIn(said string) (notes string) {
	for line := range strings.Lines(said) {
		if note, ok := strings.CutPrefix(line, "note: "); ok {
			notes += note
		}
	}
	return strings.TrimSpace(notes)
}
