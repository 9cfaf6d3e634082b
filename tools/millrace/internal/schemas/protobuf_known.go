package schemas

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// knownTypes are the messages in google.protobuf that have a JSON of their own.
var knownTypes = map[string]bool{
	"Any": true, "Timestamp": true, "Duration": true, "FieldMask": true, "Struct": true, "ListValue": true, "Value": true,
	"BoolValue": true, "Int32Value": true, "Int64Value": true, "UInt32Value": true, "UInt64Value": true,
	"FloatValue": true, "DoubleValue": true, "StringValue": true, "BytesValue": true,
}

// specialName returns the short name of a type that has a JSON of its own, or "".
func (t *protobufType) specialName() string {
	if short := strings.TrimPrefix(t.name, "google.protobuf."); t.wellKnown && knownTypes[short] {
		return short
	}
	if value, scale := t.fields[1], t.fields[3]; t.name == "confluent.type.Decimal" && value != nil && scale != nil &&
		value.kind == protoreflect.BytesKind && scale.kind == protoreflect.Int32Kind && !value.repeated && !scale.repeated {
		return "Decimal"
	}
	return ""
}

// special writes a message that has a JSON of its own. It writes nothing for other messages, and for a value that this JSON cannot
// express. It then returns the reason, unless the fields show it.
func (r *protobufReader) special(m *wireMessage, depth int) (whyNot string) {
	name := m.of.specialName()
	if name == "" || !m.isWhole() {
		return ""
	}
	switch name {
	case "Any":
		return r.any(m, depth)
	case "Timestamp":
		return r.timestamp(int64(m.last(1).n), int32(m.last(2).n))
	case "Duration":
		return r.duration(int64(m.last(1).n), int32(m.last(2).n))
	case "FieldMask":
		return r.fieldMask(m.values(1)[1:])
	case "Decimal":
		if text, ok := decimalText(m.last(1).bytes, int(int32(m.last(3).n))); ok {
			r.write(text)
		}
	case "Value":
		if len(m.known) == 0 {
			return "a Value is empty"
		} else if f := math.Float64frombits(m.last(2).n); math.IsNaN(f) || math.IsInf(f, 0) {
			return "JSON has no such number"
		}
		r.field(m.known, depth)
	default: // it has one field
		r.field(m.known, depth)
	}
	return ""
}

func (r *protobufReader) any(m *wireMessage, depth int) (whyNot string) {
	url, content := m.last(1).bytes, m.last(2)
	if len(url) == 0 && len(content.bytes) == 0 {
		r.write("{}")
		return ""
	} else if len(url) == 0 || !utf8.Valid(url) {
		return "an Any names no type"
	}
	r.write(`{"@type":`)
	r.text(url, protobufEscapes)
	name := string(url[strings.LastIndexByte(string(url), '/')+1:]) // it is never fetched, although it has the form of a URL
	if t := r.schema.find(name, nil); t == nil || t.fields == nil {
		r.unknown++
		r.markBytes(fmt.Sprintf("an Any holds a %.100s, which the schema does not import", name), content.bytes)
	} else if held := r.split(t, []wireValue{content}); t.specialName() != "" {
		r.member("value")
		r.inner(func() { r.message(&held, depth+1) })
	} else if r.within(depth + 1) {
		r.inner(func() { r.members(&held, depth+1) })
	}
	r.write("}")
	return ""
}

// The ranges are those of timestamp.proto and duration.proto.
const (
	timestampMin, timestampMax = -62_135_596_800, 253_402_300_799
	durationMax                = 315_576_000_000
	nanosMax                   = 999_999_999
)

func (r *protobufReader) timestamp(seconds int64, nanos int32) (whyNot string) {
	if seconds < timestampMin || seconds > timestampMax || nanos < 0 || nanos > nanosMax {
		return "a Timestamp is out of range"
	}
	r.write(time.Unix(seconds, 0).UTC().Format(`"2006-01-02T15:04:05`) + fraction(nanos) + `Z"`)
	return ""
}

func (r *protobufReader) duration(seconds int64, nanos int32) (whyNot string) {
	if seconds < -durationMax || seconds > durationMax || nanos < -nanosMax || nanos > nanosMax || seconds > 0 && nanos < 0 || seconds < 0 && nanos > 0 {
		return "a Duration is out of range"
	}
	sign := ""
	if seconds < 0 || nanos < 0 {
		sign, seconds, nanos = "-", -seconds, -nanos
	}
	r.out = fmt.Appendf(r.out, `"%s%d%ss"`, sign, seconds, fraction(nanos))
	return ""
}

// fraction has 0, 3, 6 or 9 digits.
func fraction(nanos int32) string {
	return strings.TrimSuffix(strings.TrimSuffix(strings.TrimSuffix(fmt.Sprintf(".%09d", nanos), "000"), "000"), ".000")
}

var (
	// camelCasePath matches the paths that can be restored from their camel case.
	camelCasePath = regexp.MustCompile(`^_?[a-z](_[a-z]|[a-z0-9]|\._?[a-z])*$`)
	wordStart     = regexp.MustCompile(`_[a-z]`)
)

func (r *protobufReader) fieldMask(paths []wireValue) (whyNot string) {
	var all []string
	for _, p := range paths {
		if !camelCasePath.Match(p.bytes) {
			return "a path of a FieldMask has no camel case"
		}
		all = append(all, wordStart.ReplaceAllStringFunc(string(p.bytes), func(s string) string { return strings.ToUpper(s[1:]) }))
	}
	r.write(`"` + strings.Join(all, ",") + `"`)
	return ""
}
