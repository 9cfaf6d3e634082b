package history

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"millrace/internal/testkit/testrecords"
)

// Kind is the type of an event.
type Kind byte

// The kinds of events. The brackets list the fields that are used in addition to At, Client and Kind. Where stands for
// topic and partition.
const (
	Send     Kind = 's' // a producer sends a record [Where, ID, Op: the batch, Acks]
	Ack      Kind = 'a' // the record is acknowledged [Where, ID, Op, Acks, Offset]
	Fail     Kind = 'f' // the outcome of the record is unknown [Where, ID, Op, Acks, Text]
	Poll     Kind = 'p' // a consumer reads a record [Where, ID, Op: the poll, Offset, Epoch]
	Corrupt  Kind = 'x' // a consumer reads bytes that were never written [Where, Offset, Text]
	Assign   Kind = 'g' // a partition is assigned to a consumer, which may start at an earlier offset [Where, Text: the group]
	List     Kind = 'l' // a client gets the end offset [Where, Offset]
	Commit   Kind = 'c' // a commit is acknowledged [Where, Offset, Text: the group]
	Fetched  Kind = 'o' // a client reads a committed offset back, after all its Commits [Where, Offset, Text]
	Leader   Kind = 'e' // a broker reports a leader [Where, Epoch, Op: the leader's node]
	Lost     Kind = 'd' // the client library reports that records it had read were truncated [Where, Offset, Text]
	Begin    Kind = '(' // a fault begins [Op: its number, Text]
	End      Kind = ')' // the fault is reverted and the node serves clients [Op, Text]
	Note     Kind = 'n' // information for people who read the history [Text]
	Broken   Kind = '!' // the run could not continue [Text]
	Differ   Kind = '=' // replicas differ, or a data directory is damaged [Text]
	Final    Kind = 'F' // the last reader reads a record [as Poll]
	FinalEnd Kind = 'E' // the last reader gets the end offset of a partition [Where, Offset]

	Renumbered Kind = 'N' // a stored record shows that its producer has raised its epoch [Where, ID, Offset, Epoch: the producer's]

	Caching Kind = 'W' // a topic has write.caching, at least at times [Text: the topic]
	Crash   Kind = 'K' // a fault crashes all in-sync copies of partitions at the same instant [Op: its number]

	Moved Kind = 'M' // leaders have changed because of a stall that all nodes shared [Text]
	Storm Kind = 'S' // a burst has caused more than a delay [Text]

	Append       Kind = '+' // a transaction appends an element to a list [Where: the list, ID, Op: the transaction]
	Committed    Kind = 'C' // the client knows that the transaction is committed [Op]
	Aborted      Kind = 'A' // the client has not tried to commit the transaction, and will not [Op]
	Undecided    Kind = 'U' // the client has tried to commit the transaction, and does not know the outcome [Op]
	Element      Kind = 'r' // a consumer with read_committed reads an element [Where, ID, Offset]
	FinalElement Kind = 'R' // the last reader reads an element [as Element]
	FinalList    Kind = 'L' // the last reader has reached the end of a list [Where, Offset]

	Audit    Kind = 'u' // a client learns of every record that any client has seen so far
	Created  Kind = 'T' // the creation of a topic is acknowledged [Text: the topic]
	Deleting Kind = 'X' // a client requests the deletion of a topic [Text]
	Deleted  Kind = 'D' // the deletion is acknowledged [Text]
	Topics   Kind = 't' // a client lists all topics, after all its changes [Text: their names, with spaces between]
)

// Implied is the offset in the Ack of a record that librdkafka reports as stored because a later batch was acknowledged.
const Implied = -1001

// Acks is the type of acknowledgement that a producer requests.
type Acks byte

// The types: acks=1, acks=all, and acks=all with an idempotent producer. Only the last one guarantees order and no
// duplicates.
const (
	One        Acks = '1'
	All        Acks = 'A'
	Idempotent Acks = 'I'
)

// Where identifies a partition.
type Where struct {
	Topic     string
	Partition int32
}

func (w Where) String() string { return fmt.Sprintf("%s/%d", w.Topic, w.Partition) }

// Compare orders partitions by topic and number.
func (w Where) Compare(to Where) int {
	return cmp.Or(cmp.Compare(w.Topic, to.Topic), cmp.Compare(w.Partition, to.Partition))
}

// Event is one fact from the view of one client.
type Event struct {
	At     time.Duration // time since the start of the run, from a monotonic clock
	Kind   Kind
	Client int32
	Where  Where
	Offset int64
	Epoch  int32
	Op     int64
	Acks   Acks
	ID     testrecords.ID
	Text   string
}

// AppendTo appends the event as one line without a line feed. Topic names must not contain spaces.
func (e *Event) AppendTo(b []byte) []byte {
	b = strconv.AppendInt(b, int64(e.At), 10)
	b = append(b, ' ', byte(e.Kind), ' ')
	b = strconv.AppendInt(b, int64(e.Client), 10)
	b = append(b, ' ')
	if e.Where.Topic == "" {
		b = append(b, '-')
	} else {
		b = append(b, e.Where.Topic...)
		b = append(b, '/')
		b = strconv.AppendInt(b, int64(e.Where.Partition), 10)
	}
	b = append(b, ' ')
	b = strconv.AppendInt(b, e.Offset, 10)
	b = append(b, ' ')
	b = strconv.AppendInt(b, int64(e.Epoch), 10)
	b = append(b, ' ')
	b = strconv.AppendInt(b, e.Op, 10)
	b = append(b, ' ')
	if e.Acks == 0 {
		b = append(b, '-')
	} else {
		b = append(b, byte(e.Acks))
	}
	b = append(b, ' ')
	b = strconv.AppendUint(b, uint64(e.ID), 16)
	if e.Text != "" {
		b = append(b, ' ')
		b = strconv.AppendQuote(b, e.Text)
	}
	return b
}

func (e *Event) String() string { return string(e.AppendTo(nil)) }

var errEvent = errors.New("history: not an event")

// Parse parses a line of AppendTo.
func Parse(line string) (Event, error) {
	var e Event
	f := strings.SplitN(line, " ", 10)
	if len(f) < 9 || len(f[1]) != 1 || len(f[7]) != 1 {
		return e, fmt.Errorf("%w: %q", errEvent, line)
	}
	var errs [6]error
	var at, client, epoch int64
	var id uint64
	at, errs[0] = strconv.ParseInt(f[0], 10, 64)
	client, errs[1] = strconv.ParseInt(f[2], 10, 32)
	e.Offset, errs[2] = strconv.ParseInt(f[4], 10, 64)
	epoch, errs[3] = strconv.ParseInt(f[5], 10, 32)
	e.Op, errs[4] = strconv.ParseInt(f[6], 10, 64)
	id, errs[5] = strconv.ParseUint(f[8], 16, 64)
	if err := errors.Join(errs[:]...); err != nil {
		return e, fmt.Errorf("%w: %q: %w", errEvent, line, err)
	}
	e.At, e.Kind, e.Client, e.Epoch, e.ID = time.Duration(at), Kind(f[1][0]), int32(client), int32(epoch), testrecords.ID(id)
	if f[7] != "-" {
		e.Acks = Acks(f[7][0])
	}
	if f[3] != "-" {
		i := strings.LastIndexByte(f[3], '/')
		if i <= 0 {
			return e, fmt.Errorf("%w: partition %q", errEvent, f[3])
		}
		p, err := strconv.ParseInt(f[3][i+1:], 10, 32)
		if err != nil {
			return e, fmt.Errorf("%w: partition %q", errEvent, f[3])
		}
		e.Where = Where{f[3][:i], int32(p)}
	}
	if len(f) == 10 {
		text, err := strconv.Unquote(f[9])
		if err != nil {
			return e, fmt.Errorf("%w: text %q", errEvent, f[9])
		}
		e.Text = text
	}
	return e, nil
}
