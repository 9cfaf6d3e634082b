package offsetfile

import (
	"encoding/csv"
	"strconv"
	"strings"
)

// columns says where the fields of a table are. An index is -1 for a column that it lacks.
type columns struct {
	separator                                 rune // ' ' stands for any run of white space
	group, topic, partition, offset, previous int
	count                                     int     // the most fields of a line; 0 if its last columns may have spaces
	header                                    *header // nil if the columns are guessed
}

// guessColumns returns the columns of a line without a header, or nil. Of four fields the first must be a group: two numbers after
// the partition may be a reset's FROM and TO, but also an offset and the end or the lag.
func guessColumns(line, group string) *columns {
	c := &columns{separator: separatorOf(line), group: -1, partition: 1, offset: 2, previous: -1}
	fields := c.split(line, "")
	if len(fields) < 3 || len(fields) > 4 {
		return nil
	}
	switch {
	case len(fields) == 3:
	case isNumber(fields[2]) && (fields[0] == group || !isNumber(fields[1])):
		c.group, c.topic, c.partition, c.offset = 0, 1, 2, 3
	default: // such as an offset with a comma in it
		return nil
	}
	return c
}

func isNumber(field string) bool {
	_, err := strconv.Atoi(whole(field))
	return err == nil
}

// separatorOf returns the most frequent separator of a line. White space counts only if it has no other.
func separatorOf(line string) rune {
	best, most := ' ', 1
	for _, r := range ",;\t|" {
		if n := strings.Count(line, string(r)); n > most {
			best, most = r, n
		}
	}
	if best == '\t' && strings.Contains(line, "\t\t") { // tabs that align columns
		return ' '
	}
	return best
}

// split returns the fields of a line, without empty ones at its end. In a table with spaces, group is the one name that may have some.
func (c *columns) split(line, group string) []string {
	if c.separator == ' ' {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), group+" "); ok && c.group == 0 && strings.Contains(group, " ") {
			return append([]string{group}, strings.Fields(rest)...)
		}
		return strings.Fields(line)
	}
	r := csv.NewReader(strings.NewReader(line))
	r.Comma, r.LazyQuotes, r.TrimLeadingSpace = c.separator, true, c.separator != '\t'
	fields, _ := r.Read() // with LazyQuotes only an empty line fails
	for i, f := range fields {
		fields[i] = strings.Trim(f, " \t\"'")
	}
	for len(fields) > 0 && fields[len(fields)-1] == "" {
		fields = fields[:len(fields)-1]
	}
	return fields
}
