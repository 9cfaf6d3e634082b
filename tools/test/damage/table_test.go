package damage

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
)

// outcome is what a fault has cost. A later one is worse.
type outcome int

const (
	healed outcome = iota
	repaired
	lost
	skipped
	forbidden
)

var outcomes = [...]struct{ name, meaning string }{
	healed:    {"healed", "no record was lost, and no operator was needed"},
	repaired:  {"repaired", "no record was lost after the command that a message named"},
	lost:      {"lost", "that command gave up only batches without an intact copy, and listed them"},
	skipped:   {"skipped", "this machine cannot cause the fault"},
	forbidden: {"FORBIDDEN", "anything else, or the trial did not reach its end"},
}

// cell is one fault at one site.
type cell struct {
	file, field string
	fault       fault
	partitions  []partition // the one that is damaged; nil for the files of a node
	strike      func(*trial)

	places  []place
	outcome outcome
}

func (c *cell) String() string {
	if c == nil {
		return "not damaged"
	}
	return fmt.Sprintf("%s: %s, %s at %v", c.fault, c.file, c.field, c.places)
}

// table counts the outcomes of each kind of file in each role.
type table struct {
	mu   sync.Mutex
	rows map[string][len(outcomes)]int
}

var results = table{rows: map[string][len(outcomes)]int{}}

// add counts the cells of a trial. A failure that belongs to none of them counts against all.
func (b *table) add(t *testing.T, col column, cells []*cell, finished bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	explained := finished && slices.ContainsFunc(cells, func(c *cell) bool { return c.outcome == forbidden })
	for _, c := range cells {
		switch {
		case t.Skipped():
			c.outcome = skipped
		case t.Failed() && !explained:
			c.outcome = forbidden
		}
		for _, name := range []string{string(col.role) + "\t" + c.file, "total\t"} {
			row := b.rows[name]
			row[c.outcome]++
			b.rows[name] = row
		}
	}
}

func (b *table) print(out io.Writer) {
	if len(b.rows) == 0 {
		return
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	head := []string{"role", "file"}
	for _, o := range outcomes {
		fmt.Fprintf(w, "%s\t%s\n", o.name, o.meaning)
		head = append(head, o.name)
	}
	fmt.Fprintf(w, "\n%s\n", strings.Join(head, "\t"))
	for _, name := range slices.Sorted(maps.Keys(b.rows)) {
		fmt.Fprint(w, name)
		for _, n := range b.rows[name] {
			fmt.Fprintf(w, "\t%d", n)
		}
		fmt.Fprintln(w)
	}
	_ = w.Flush()
}
