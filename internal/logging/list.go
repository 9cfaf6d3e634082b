package logging

import (
	"fmt"
	"strings"
)

// ListMax is the largest number of names in a result of List.
const ListMax = 10

// List joins names for a log line. It returns the first ListMax names and the number of the others, because a request may
// have thousands.
func List(names []string) string { return join(names, len(names)) }

// join joins the first of count names.
func join(names []string, count int) string {
	if more := count - ListMax; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:ListMax], ", "), more)
	}
	return strings.Join(names, ", ")
}

// Names is List for names that cost time to format: it formats only those that are shown. The zero value is empty.
type Names struct {
	shown []string
	count int
}

// Add counts a name, and calls format if the name is among the first ListMax.
func (n *Names) Add(format func() string) {
	if n.count++; n.count <= ListMax {
		n.shown = append(n.shown, format())
	}
}

// Len returns the number of names.
func (n *Names) Len() int { return n.count }

// String returns what List returns for all names.
func (n *Names) String() string { return join(n.shown, n.count) }
