package cli

import (
	"fmt"
	"io"
	"strings"
	"text/tabwriter"

	"millrace/internal/printable"
)

// Table prints rows in columns, or as JSON objects when asked for.
type Table struct {
	Columns []string
	Rows    [][]any
}

// NewTable returns a table without rows.
func NewTable(columns ...string) *Table { return &Table{Columns: columns} }

// Row adds a row with a value for each column.
func (t *Table) Row(values ...any) { t.Rows = append(t.Rows, values) }

// Write prints the table; with asJSON as an array of objects, so that scripts need no column counting.
func (t *Table) Write(w io.Writer, asJSON bool) error {
	if asJSON {
		objects := make([]map[string]any, 0, len(t.Rows))
		for _, r := range t.Rows {
			o := map[string]any{}
			for i, c := range t.Columns {
				o[strings.ReplaceAll(strings.ToLower(c), " ", "_")] = r[i]
			}
			objects = append(objects, o)
		}
		return WriteJSON(w, objects)
	}
	tw := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
	fmt.Fprintln(tw, strings.Join(t.Columns, "\t"))
	for _, r := range t.Rows {
		cells := make([]string, len(r))
		for i, v := range r {
			cells[i] = printable.Escape(cell(v))
		}
		fmt.Fprintln(tw, strings.Join(cells, "\t"))
	}
	return tw.Flush()
}

// cell prints one value; lists without brackets, nothing as "-".
func cell(v any) string {
	switch v := v.(type) {
	case nil:
		return "-"
	case string:
		if v == "" {
			return "-"
		}
		return v
	case []int32:
		if len(v) == 0 {
			return "-"
		}
		return strings.Trim(strings.ReplaceAll(fmt.Sprint(v), " ", ","), "[]")
	}
	return fmt.Sprint(v)
}
