package schemas

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

var errNoMessage = errors.New("the schema has no message at its index")

// decode reads the path of the message within the file, and then the message. Serializers differ in whether the path counts the
// types that a map field declares, so both are tried.
func (f *protobufFile) decode(payload []byte, left *budget) (name string, text []byte, err error) {
	path, payload, err := messagePath(payload)
	if err != nil {
		return "", nil, err
	}
	first, second := f.messageAt(path, f.explicitMaps), f.messageAt(path, !f.explicitMaps)
	if first = cmp.Or(first, second); first == nil {
		return "", nil, errNoMessage
	}
	text, err = f.toJSON(first, payload, left)
	if err != nil && second != nil && second != first {
		if text, err := f.toJSON(second, payload, left); err == nil {
			return string(second.FullName()), text, nil
		}
	}
	return string(first.FullName()), text, err
}

// messagePath reads a count and as many indexes. A count of 0 stands for the first message.
func messagePath(payload []byte) (path []int64, rest []byte, err error) {
	count, size := binary.Varint(payload)
	if size <= 0 || count < 0 || count > depthMax {
		return nil, nil, errNoMessage
	}
	if rest = payload[size:]; count == 0 {
		return []int64{0}, rest, nil
	}
	for range count {
		index, size := binary.Varint(rest)
		if size <= 0 {
			return nil, nil, errNoMessage
		}
		path, rest = append(path, index), rest[size:]
	}
	return path, rest, nil
}

// messageAt returns nil if the path leads to no message that a producer can write.
func (f *protobufFile) messageAt(path []int64, countMaps bool) (m protoreflect.MessageDescriptor) {
	list := f.file.Messages()
	for _, index := range path {
		m = nil
		for i := 0; i < list.Len() && m == nil; i++ {
			if !countMaps && list.Get(i).IsMapEntry() {
				continue
			}
			if index--; index == -1 {
				m = list.Get(i)
			}
		}
		if m == nil || m.IsMapEntry() {
			return nil
		}
		list = m.Messages()
	}
	return m
}

// toJSON returns Protobuf's standard JSON, with the field names of the schema and with the fields that have their default value.
func (f *protobufFile) toJSON(m protoreflect.MessageDescriptor, payload []byte, left *budget) (_ []byte, err error) {
	defer survive(&err) // protojson trusts every message with the name of a well-known type
	if err := (&protobufCheck{types: f.types, left: left}).message(m, payload, 0); err != nil {
		return nil, err
	}
	message := dynamicpb.NewMessage(m)
	if err := (proto.UnmarshalOptions{AllowPartial: true, Resolver: f.types}).Unmarshal(payload, message); err != nil {
		return nil, err
	}
	spaced, err := protojson.MarshalOptions{AllowPartial: true, UseProtoNames: true, EmitDefaultValues: true, Resolver: f.types}.Marshal(message)
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	err = json.Compact(&text, spaced) // the library adds spaces that differ between builds
	return text.Bytes(), err
}
