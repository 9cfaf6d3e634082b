package offsetfile

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
)

// The titles that the parser knows, in lower case and without their punctuation. Read-only.
var (
	groupTitles     = strings.Fields("group groupid groupname consumergroup consumergroupid consumergroupname")
	topicTitles     = strings.Fields("topic topicname")
	partitionTitles = strings.Fields("partition partitionid partitionnumber")
	previousTitles  = strings.Fields("from")
	// targetTitles say where the group is to go. They take precedence over positionTitles, which say where it was.
	targetTitles   = strings.Fields("to newoffset targetoffset")
	positionTitles = strings.Fields("offset committed committedoffset current currentoffset consumeroffset groupoffset")
	// startTitles give the position of a share group. Beside one of endTitles they give the range of the log instead.
	startTitles = strings.Fields("startoffset")
	endTitles   = strings.Fields("end endoffset logend logendoffset logsize latest latestoffset highwatermark")
	// otherTitles are of columns that neither name a group nor have its offset. The empty title is that of a data frame's index.
	otherTitles = append(strings.Fields(`lag start logstart logstartoffset earliest earliestoffset lowwatermark epoch leaderepoch state type age
		member memberid consumerid client clientid host metadata time timestamp date comment comments note notes reason index unnamed0 row no`), "")

	knownTitles = slices.Concat(groupTitles, topicTitles, partitionTitles, previousTitles, targetTitles, positionTitles, startTitles, endTitles, otherTitles)
)

// header is the first line of a table.
type header struct {
	separator rune
	titles    []string // as written
	keys      []string // as in the lists above
}

// headerOf returns the header that a line is, or nil. Words with spaces between them may also be a sentence above the table.
func headerOf(line string) *header {
	if !strings.Contains(strings.ToLower(line), "partition") {
		return nil
	}
	h := &header{separator: separatorOf(line)}
	h.titles = (&columns{separator: h.separator}).split(strings.TrimLeft(line, "#"), "")
	for _, title := range h.titles {
		h.keys = append(h.keys, strings.Map(func(r rune) rune {
			if unicode.IsLetter(r) || unicode.IsDigit(r) {
				return unicode.ToLower(r)
			}
			return -1
		}, title))
	}
	topic, partition := h.find(topicTitles), h.find(partitionTitles)
	if len(partition) == 0 || slices.ContainsFunc(h.titles, isNumber) {
		return nil
	}
	if h.separator == ' ' && (len(topic) == 0 || partition[0] != topic[0]+1 && len(h.offsets()) == 0) {
		return nil
	}
	return h
}

// find returns the columns with one of the titles.
func (h *header) find(titles []string) (found []int) {
	for i, key := range h.keys {
		if slices.Contains(titles, key) {
			found = append(found, i)
		}
	}
	return found
}

// offsets returns the columns that may have the offsets to go to.
func (h *header) offsets() []int {
	if found := h.find(targetTitles); len(found) > 0 {
		return found
	}
	if found := h.find(positionTitles); len(found) > 0 || len(h.find(endTitles)) > 0 {
		return found
	}
	return h.find(startTitles)
}

// columns returns where the fields are, or an error if the header leaves that open.
func (h *header) columns() (*columns, error) {
	c := &columns{separator: h.separator, header: h}
	for _, field := range []struct {
		index  *int
		found  []int
		title  string
		needed bool
	}{
		{&c.group, h.find(groupTitles), "GROUP", false},
		{&c.topic, h.find(topicTitles), "TOPIC", true},
		{&c.partition, h.find(partitionTitles), "PARTITION", true},
		{&c.offset, h.offsets(), "TO", true},
		{&c.previous, h.find(previousTitles), "FROM", false},
	} {
		switch n := len(field.found); {
		case n > 1:
			return nil, fmt.Errorf("the columns %.40q and %.40q could both be meant: call one of them %s, and remove or rename the other",
				h.titles[field.found[0]], h.titles[field.found[1]], field.title)
		case n == 1:
			*field.index = field.found[0]
		case field.needed:
			return nil, fmt.Errorf("none of the columns %.200q is known as %s: give that title to the one that is meant", strings.Join(h.titles, ", "), field.title)
		default:
			*field.index = -1
		}
	}
	if c.separator != ' ' || !slices.Contains(h.keys, "host") {
		c.count = len(h.titles)
	}
	return c, nil
}

// checkUnknown returns an error if a column with an unknown title could change what a row means: text may name another group, and a
// number may be the offset that is meant.
func (c *columns) checkUnknown(fields []string) error {
	h := c.header
	if h == nil {
		return nil
	}
	for i, field := range fields[:min(len(fields), len(h.keys))] {
		switch {
		case field == "" || field == "-" || slices.Contains(knownTitles, h.keys[i]):
		case !isNumber(field) && c.group < 0:
			return fmt.Errorf("the column %.40q may name the group of each line: call it GROUP, or remove it", h.titles[i])
		case isNumber(field) && !slices.Contains(targetTitles, h.keys[c.offset]):
			return fmt.Errorf("the columns %.40q and %.40q could both have the new offsets: call one of them TO", h.titles[c.offset], h.titles[i])
		}
	}
	return nil
}
