package schemas

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"
)

// output is the JSON of a key or a value while it is written. It counts the values that were read and those that were marked.
type output struct {
	out   []byte
	limit int   // of out
	err   error // the first failure after which nothing can be shown
	tally
	firstMark string
}

// tally decides whether the bytes are a record with some bad values, or something else that a few values fit by chance.
type tally struct {
	read    int
	misfits int // values that contradict the schema
	unknown int // well-formed fields that the schema lacks, as those of a newer producer
	// otherText counts the strings that look like text in another code page. They are both read and misfits, so that any number
	// of them hides no record.
	otherText int
}

// unknownPerRead unknown fields weigh as much as one value that was read.
const unknownPerRead = 3

func (t tally) mostlyUnreadable() bool {
	return t.misfits*unknownPerRead+t.unknown > t.read*unknownPerRead
}

// fail keeps the first error.
func (o *output) fail(err error) {
	if o.err == nil {
		o.err = err
	}
}

// within reports whether another value may be written at a depth.
func (o *output) within(depth int) bool {
	if len(o.out) > o.limit {
		o.fail(errTooLong)
	} else if depth > depthMax {
		o.fail(errTooDeep)
	}
	return o.err == nil
}

// finish charges the JSON to the budget, and returns it unless the record is mostly unreadable.
func (o *output) finish(name string, left *budget) decoded {
	if o.fail(left.spend(len(o.out))); o.err == nil && o.mostlyUnreadable() {
		o.err = errors.New(o.firstMark)
	}
	if o.err != nil {
		return decoded{name: name, err: o.err}
	}
	return decoded{name: name, json: o.out, warning: o.firstMark}
}

func (o *output) write(text string) { o.out = append(o.out, text...) }

// comma separates an item of an open array or object from the one before it.
func (o *output) comma() {
	if last := o.out[len(o.out)-1]; last != '{' && last != '[' {
		o.write(",")
	}
}

// member begins a member of an open object.
func (o *output) member(name string) {
	o.comma()
	o.out = append(appendString(o.out, name, avroEscapes), ':')
}

// remember keeps the reason for the first mark.
func (o *output) remember(why string) {
	if o.firstMark == "" {
		o.firstMark = why
	}
}

// mark says in an open object what is wrong with it. No field of a schema has a name with @.
func (o *output) mark(why string) {
	o.remember(why)
	o.member("@note")
	o.out = appendString(o.out, why, avroEscapes)
}

// markBytes adds bytes that have no known meaning to an open object.
func (o *output) markBytes(why string, b []byte) {
	o.mark(why)
	o.member("@base64")
	o.out = appendBase64(o.out, b)
}

// markNumber writes a number that its type does not allow.
func (o *output) markNumber(why string, n int64) {
	o.misfits++
	o.write("{")
	o.mark(why)
	o.member("@value")
	o.out = append(strconv.AppendInt(o.out, n, 10), '}')
}

const notUTF8 = "a string is not UTF-8"

// text writes a string. One that is not UTF-8 becomes an object with its readable characters and all its bytes.
func (o *output) text(b []byte, escapes string) {
	if utf8.Valid(b) {
		o.read++
		o.out = appendString(o.out, b, escapes)
		return
	}
	o.countBadText(b)
	o.write("{")
	o.markBytes(notUTF8, b)
	o.member("@value")
	o.out = append(appendString(o.out, bytes.ToValidUTF8(b, []byte("\ufffd")), escapes), '}')
}

// key writes the key of a map's entry. That must be a string, so one that is not UTF-8 becomes its base64 behind a mark.
func (o *output) key(b []byte, escapes string) {
	if o.comma(); !utf8.Valid(b) {
		o.countBadText(b)
		o.remember(notUTF8)
		b = base64.StdEncoding.AppendEncode([]byte("@base64:"), b)
	}
	o.out = append(appendString(o.out, b, escapes), ':')
}

func (o *output) countBadText(b []byte) {
	if o.misfits++; !hasControls(b) {
		o.read++
		o.otherText++
	}
}

func hasControls(b []byte) bool {
	return bytes.ContainsFunc(b, func(r rune) bool { return r < ' ' && r != '\t' && r != '\n' && r != '\r' })
}

// Scripts may rely on which control characters have a short escape in the JSON of each format.
const avroEscapes, protobufEscapes = "\n", "\b\t\n\f\r"

func appendString[Text string | []byte](out []byte, s Text, escapes string) []byte {
	out = append(out, '"')
	for i := range len(s) {
		switch c := s[i]; {
		case c == '"', c == '\\':
			out = append(out, '\\', c)
		case c >= ' ':
			out = append(out, c)
		case strings.IndexByte(escapes, c) >= 0:
			out = append(out, '\\', "btnvfr"[c-'\b'])
		default:
			out = fmt.Appendf(out, `\u%04x`, c)
		}
	}
	return append(out, '"')
}

func appendBase64(out, b []byte) []byte {
	return append(base64.StdEncoding.AppendEncode(append(out, '"'), b), '"')
}

// appendFloat writes the values that JSON lacks as strings, as Protobuf's JSON does.
func appendFloat(out []byte, f float64, bits int) []byte {
	switch abs := math.Abs(f); {
	case math.IsNaN(f):
		return append(out, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(out, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(out, `"-Infinity"`...)
	case abs != 0 && (abs < 1e-6 || abs >= 1e21):
		return strconv.AppendFloat(out, f, 'e', -1, bits)
	default:
		return strconv.AppendFloat(out, f, 'f', -1, bits)
	}
}
