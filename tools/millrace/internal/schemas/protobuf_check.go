package schemas

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

var errTooMany = fmt.Errorf("it has more than %d values", protobufValuesMax)

// valueBytes estimates the JSON of a number, or of the punctuation around another value.
const valueBytes = 8

// protobufCheck reads a message before the library does, which limits neither the number of values nor the JSON, and drops the
// fields that the schema lacks. The check allocates nothing for a value.
type protobufCheck struct {
	types  *dynamicpb.Types
	left   *budget
	values int
}

func (c *protobufCheck) message(m protoreflect.MessageDescriptor, b []byte, depth int) error {
	if depth > depthMax {
		return errTooDeep
	}
	names := 0 // the JSON has the absent fields too
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		names += len(f.Name()) + valueBytes + enumBytes(f, 0)
	}
	if err := c.left.spend(names); err != nil {
		return err
	}
	var last [3][]byte // the fields 1 and 2, in case m is an Any or the entry of a map
	for len(b) > 0 {
		number, wire, size := protowire.ConsumeTag(b)
		if size < 0 {
			return errTruncated
		}
		content, rest, ok := consumeValue(number, wire, b[size:])
		if !ok {
			return errTruncated
		}
		if err := c.field(m, number, wire, content, depth); err != nil {
			return err
		}
		if b = rest; int(number) < len(last) {
			last[number] = content
		}
	}
	if m.IsMapEntry() && len(last[2]) == 0 && m.Fields().ByNumber(2).Message() != nil { // an absent value is printed as an empty one
		return c.message(m.Fields().ByNumber(2).Message(), nil, depth+1)
	}
	if m.FullName() != "google.protobuf.Any" || len(last[1]) == 0 {
		return nil
	}
	inner, err := c.types.FindMessageByURL(string(last[1])) // only among the imports, although the name has the form of a URL
	if err != nil {
		return fmt.Errorf("an Any holds a %.100s, which the schema does not import", last[1])
	}
	return c.message(inner.Descriptor(), last[2], depth+1)
}

// consumeValue splits off a value, without the length or the end that frames it.
func consumeValue(number protowire.Number, wire protowire.Type, b []byte) (content, rest []byte, ok bool) {
	var size int
	switch wire {
	case protowire.BytesType:
		content, size = protowire.ConsumeBytes(b)
	case protowire.StartGroupType:
		content, size = protowire.ConsumeGroup(number, b)
	default:
		size = protowire.ConsumeFieldValue(number, wire, b)
		content = b[:max(size, 0)]
	}
	return content, b[max(size, 0):], size >= 0
}

func (c *protobufCheck) field(m protoreflect.MessageDescriptor, number protowire.Number, wire protowire.Type, content []byte, depth int) error {
	f := m.Fields().ByNumber(number)
	if f == nil {
		extension, err := c.types.FindExtensionByNumber(m.FullName(), number)
		if err != nil {
			return fmt.Errorf("%s has no field %d", m.FullName(), number)
		}
		f = extension.TypeDescriptor()
		if err := c.left.spend(len(f.FullName())); err != nil {
			return err
		}
	}
	own := wireTypeOf(f.Kind())
	if wire == own {
		return c.value(f, content, depth)
	}
	if packed := wire == protowire.BytesType && f.IsList() && own != protowire.StartGroupType; !packed {
		return fmt.Errorf("%s has another type", f.FullName())
	}
	for len(content) > 0 {
		item, rest, ok := consumeValue(number, own, content)
		if !ok {
			return errTruncated
		}
		if err := c.value(f, item, depth); err != nil {
			return err
		}
		content = rest
	}
	return nil
}

func (c *protobufCheck) value(f protoreflect.FieldDescriptor, content []byte, depth int) error {
	if c.values++; c.values > protobufValuesMax {
		return errTooMany
	}
	if f.Message() != nil {
		return c.message(f.Message(), content, depth+1)
	}
	n, _ := protowire.ConsumeVarint(content)
	return c.left.spend(len(content) + valueBytes + enumBytes(f, protoreflect.EnumNumber(n)))
}

// enumBytes returns the length of a symbol's name, and 0 for a field that is no enum.
func enumBytes(f protoreflect.FieldDescriptor, n protoreflect.EnumNumber) int {
	if f.Enum() != nil {
		if symbol := f.Enum().Values().ByNumber(n); symbol != nil {
			return len(symbol.Name())
		}
	}
	return 0
}

func wireTypeOf(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	default:
		return protowire.VarintType
	}
}
