package offsetfile

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"millrace/broker/request/topicname"
	"millrace/internal/textfile"
)

// None stands for the offset "-": the group had none.
const None = -1

// Row has the offsets of one partition.
type Row struct {
	Topic     string
	Partition int32
	// Offset is the one to go to. Previous is that of the column FROM, or None.
	Offset, Previous int64
	Line             int // from 1
}

// File is what a file says about one group.
type File struct {
	Rows []Row // in the file's order, each partition once
	// HasPrevious is set if all rows are from a table that a reset has printed.
	HasPrevious bool
	// OtherGroups has the groups whose lines were left out.
	OtherGroups []string
	// Titles has the numbers of the lines before the first row that were not understood, and taken for titles.
	Titles []int
}

// comment matches a line that a person has written or taken out.
var comment = regexp.MustCompile(`^(#|//)`)

// remark matches the lines that commands print beside their tables, a shell's prompt and rules.
var remark = regexp.MustCompile(`^(\$ |sep=.$|note: |nothing was changed|WARN(ING)?(:|\s+[^\s\d,;|])|Warning: |Consumer group '|[-=+|:\s]+$|\x60\x60\x60|.*: total lag \d|.*: \d+ record.* deleted before the group)`)

var (
	// colour matches what a recording of a terminal has beside the text.
	colour = regexp.MustCompile(`\x1b\[[0-9;]*[mK]`)
	// numberField matches a line with a field that is a number, which no title has.
	numberField = regexp.MustCompile(`[,;\t|][ "]*\d+[ "]*([,;\t|]|$)|^\s*\S+\s+\d+\s+[\d-]`)
	// brokenRow matches a line that begins with a topic, a partition and something like an offset.
	brokenRow = regexp.MustCompile(`^\s*"?[\w.-]+"?(\s*[,;\t|][ "]*\d+[ "]*[,;\t|][^,;\t|]|\s+\d+(\s+(-|\S*\d\S*))+\s*$)`)
)

// Parse reads the offsets of a group.
func Parse(content []byte, group string) (*File, error) {
	text := strings.NewReplacer("\ufeff", "", "\u00a0", " ", "\x1a", "").Replace(textfile.Decode(content))
	lines := strings.Split(colour.ReplaceAllString(text, ""), "\n")
	p := parser{file: File{HasPrevious: true}, group: group, seen: map[place]Row{}, others: map[string]bool{}}
	firstHeader := slices.IndexFunc(lines, func(line string) bool { return headerOf(line) != nil })
	for i, line := range lines {
		if strings.Trim(strings.TrimSpace(line), `,;" `+"\t") == "" || p.isRemark(line) {
			continue
		}
		if header := headerOf(line); header != nil && !p.isRow(line) {
			var err error
			if p.columns, err = header.columns(); err != nil {
				return nil, fmt.Errorf("line %d: %w", i+1, err)
			}
			continue
		}
		shape := strings.ToValidUTF8(strings.ReplaceAll(line, "\x00", ""), " ") // a row in another encoding is no title
		mayBeTitle := len(p.file.Rows) == 0 && p.columns == nil && (i < firstHeader || !numberField.MatchString(shape))
		if err := p.add(line, i+1); err != nil && mayBeTitle && !brokenRow.MatchString(shape) {
			p.file.Titles = append(p.file.Titles, i+1)
		} else if err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, cmp.Or(textfile.Check(line), err))
		}
	}
	switch f := &p.file; {
	case len(f.Rows) > 0:
		return f, nil
	case len(f.OtherGroups) > 0:
		return nil, fmt.Errorf("it has no offset of the group %s, but of %s", group, cmp.Or(f.OtherGroups[0], "a group without a name"))
	}
	return nil, errors.New("it has no offsets: write lines of TOPIC,PARTITION,OFFSET, or a table with the header TOPIC PARTITION FROM TO")
}

type place struct {
	topic     string
	partition int32
}

type parser struct {
	file    File
	group   string
	columns *columns // of the last header
	seen    map[place]Row
	others  map[string]bool
}

// isRemark reports whether a line is a comment or a remark. A valid row is neither, whatever its topic or its group is called, and nor
// is any other line that begins with the name of a group that looks like one.
func (p *parser) isRemark(line string) bool {
	line = strings.TrimSpace(line)
	if rest, ok := strings.CutPrefix(line, p.group); ok && strings.IndexAny(rest, " ,;\t|") == 0 && (comment.MatchString(p.group) || remark.MatchString(p.group)) {
		return false
	}
	return comment.MatchString(line) || remark.MatchString(line) && !p.isRow(line)
}

// isRow reports whether a line is a valid row of the group.
func (p *parser) isRow(line string) bool {
	trial := parser{group: p.group, columns: p.columns, seen: map[place]Row{}, others: map[string]bool{}}
	return trial.add(line, 0) == nil && len(trial.file.Rows) == 1 && topicname.Check(trial.file.Rows[0].Topic) == nil
}

func (p *parser) add(line string, number int) error {
	c := p.columns
	if c == nil {
		if c = guessColumns(line, p.group); c == nil {
			return fmt.Errorf("%.60q is neither a header, such as TOPIC PARTITION FROM TO, nor TOPIC,PARTITION,OFFSET: further columns need a header that names them", line)
		}
	}
	fields := c.split(line, p.group)
	shifted := c.separator == ' ' && len(fields) < c.count // a title of two words, or an empty field
	if len(fields) <= max(c.group, c.topic, c.partition, c.offset, c.previous) || c.count > 0 && len(fields) > c.count || shifted {
		return fmt.Errorf("%.60q does not have the columns of the header", line)
	}
	if c.group >= 0 && fields[c.group] != p.group {
		if other := fields[c.group]; !p.others[other] {
			p.others[other], p.file.OtherGroups = true, append(p.file.OtherGroups, other)
		}
		return textfile.Check(fields[c.group]) // in another encoding it may be this group
	}
	if fields[c.topic] == "-" && fields[c.partition] == "-" { // a member without partitions
		return nil
	}
	row, err := c.row(fields)
	if err = cmp.Or(err, textfile.Check(row.Topic), c.checkUnknown(fields)); err != nil {
		return err
	}
	row.Line = number
	at := place{row.Topic, row.Partition}
	switch first, again := p.seen[at]; {
	case !again:
		p.seen[at], p.file.Rows, p.file.HasPrevious = row, append(p.file.Rows, row), p.file.HasPrevious && c.previous >= 0
	case first.Offset != row.Offset || first.Previous != row.Previous:
		return fmt.Errorf("line %d has other offsets for %s:%d: keep one of the two lines", first.Line, row.Topic, row.Partition)
	}
	return nil
}

func (c *columns) row(fields []string) (Row, error) {
	row := Row{Topic: fields[c.topic], Previous: None}
	partition, err := strconv.ParseUint(whole(fields[c.partition]), 10, 31)
	if err != nil || row.Topic == "" {
		return row, fmt.Errorf("%.60q and %.30q are not a topic and a partition", row.Topic, fields[c.partition])
	}
	row.Partition = int32(partition)
	var errPrevious error
	if row.Offset, err = offset(fields[c.offset]); c.previous >= 0 {
		row.Previous, errPrevious = offset(fields[c.previous])
	}
	return row, cmp.Or(errPrevious, err)
}

// offset reads an offset. A spreadsheet's 1.234 or 1.23E+09 is refused, because it is ambiguous or has lost digits.
func offset(text string) (int64, error) {
	if text == "-" {
		return None, nil
	}
	n, err := strconv.ParseUint(whole(text), 10, 63)
	if err != nil {
		return 0, fmt.Errorf("%.30q is not an offset: write all its digits, and nothing else", text)
	}
	return int64(n), nil
}

// whole removes the ".0" that data frames append to the numbers of a column with gaps.
func whole(text string) string { return strings.TrimSuffix(text, ".0") }
