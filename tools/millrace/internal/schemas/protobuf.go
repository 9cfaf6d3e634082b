package schemas

import (
	"encoding/binary"
	"errors"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

var errNoMessage = errors.New("the schema has no message at its index")

// guessesMax messages of a file are tried for a record that names none.
const guessesMax = 8

// reading is a way to take a payload for a message.
type reading struct {
	message *protobufType
	bytes   []byte
	guessed bool // the record does not name the message, and the file has others
}

// decode returns the first reading that needs no mark, or else the most likely one.
func (s *protobufSchema) decode(p payload, left *budget) decoded {
	best := decoded{err: errNoMessage}
	for i, r := range s.readings(p) {
		m := s.trueType(r.message)
		reader := protobufReader{schema: s, output: output{limit: int(*left)}}
		reader.top(m, r.bytes)
		d := reader.finish(m.name, left)
		switch {
		case d.err == nil && d.warning == "":
			if r.guessed {
				d.warning = "the record does not name its message, and this is the first that fits"
			}
			return d
		case i == 0, best.err != nil && d.err == nil && !r.guessed:
			best = d
		}
	}
	return best
}

// readings returns the readings of a payload, the most likely first. Confluent's serializers name the message by its indexes,
// Apicurio's by its name, and others not at all. Either may be in a header.
func (s *protobufSchema) readings(p payload) (all []reading) {
	if len(p.indexes) > 0 {
		path, _ := messagePath(p.indexes)
		return s.root.readingsAt(path, p.bytes)
	}
	b, named := p.bytes, s.root.byName[p.message]
	if name, rest := messageName(b); s.root.byName[string(name)] != nil && len(name) > 0 {
		b, named = rest, s.root.byName[string(name)]
	}
	// No field has the number 0, so a message does not begin with a small byte.
	hasIndexes := len(b) > 0 && b[0] < 1<<3
	if named == nil || hasIndexes {
		all = s.root.readingsAt(messagePath(b))
	}
	switch {
	case hasIndexes:
	case named != nil:
		all = append(all, reading{message: named, bytes: b})
	case p.message == "":
		for _, m := range s.root.messages[:min(len(s.root.messages), guessesMax)] {
			all = append(all, reading{m, b, len(s.root.messages) > 1})
		}
	}
	return all
}

// messageName reads Apicurio's prefix, which is a length and a message with the name in its field 1.
func messageName(b []byte) (name, rest []byte) {
	prefix, size := protowire.ConsumeBytes(b)
	if f, after, ok := consumeField(prefix); size > 0 && ok && f.number == 1 && f.wire == protowire.BytesType && len(after) == 0 {
		return f.bytes, b[size:]
	}
	return nil, b
}

// messagePath reads a count and as many indexes. A count of 0 stands for the first message. The path is nil if it is malformed.
func messagePath(b []byte) (path []int64, rest []byte) {
	count, size := binary.Varint(b)
	if size <= 0 || count < 0 || count > depthMax {
		return nil, nil
	}
	if rest = b[size:]; count == 0 {
		return []int64{0}, rest
	}
	for range count {
		index, size := binary.Varint(rest)
		if size <= 0 {
			return nil, nil
		}
		path, rest = append(path, index), rest[size:]
	}
	return path, rest
}

// readingsAt returns the messages that a path can mean. Serializers differ in whether it counts the entries of maps.
func (f *protobufFile) readingsAt(path []int64, b []byte) (all []reading) {
	for _, m := range slices.Compact([]*protobufType{f.messageAt(path, f.countsMaps), f.messageAt(path, !f.countsMaps)}) {
		if m != nil {
			all = append(all, reading{message: m, bytes: b})
		}
	}
	return all
}

// messageAt returns nil if the path leads to no message that a producer can write.
func (f *protobufFile) messageAt(path []int64, countMaps bool) (m *protobufType) {
	list := f.messages
	for _, index := range path {
		m = nil
		for i := 0; i < len(list) && m == nil; i++ {
			if !countMaps && list[i].mapEntry {
				continue
			}
			if index--; index == -1 {
				m = list[i]
			}
		}
		if m == nil || m.mapEntry {
			return nil
		}
		list = m.nested
	}
	return m
}
