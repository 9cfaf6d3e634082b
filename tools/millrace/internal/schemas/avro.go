package schemas

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"
)

// avroReader turns Avro's binary encoding into JSON. A union becomes the value of its branch, and bytes become base64. Each value
// adds to out, so the limit of out also bounds the time. After the first error, reads return zeros.
type avroReader struct {
	in, out []byte
	limit   int
	err     error
}

func (t *avroType) decode(payload []byte, left *budget) (string, []byte, error) {
	if t.kind == "bytes" { // Confluent's serializers write these without a length
		payload = append(binary.AppendVarint(nil, int64(len(payload))), payload...)
	}
	r := avroReader{in: payload, limit: int(*left)}
	name := t.name
	if branch, n := binary.Varint(payload); t.kind == "union" && n > 0 && branch >= 0 && branch < int64(len(t.parts)) {
		name = t.parts[branch].name
	}
	if r.value(t, 0); len(r.in) > 0 {
		r.fail(errors.New("bytes are left after its last value"))
	}
	r.fail(left.spend(len(r.out)))
	return name, r.out, r.err
}

// fail keeps the first error that is not nil.
func (r *avroReader) fail(err error) {
	if r.err == nil && err != nil {
		r.err, r.in = err, nil
	}
}

func (r *avroReader) value(t *avroType, depth int) {
	switch {
	case len(r.out) > r.limit:
		r.fail(errTooLong)
		return
	case depth > depthMax:
		r.fail(errTooDeep)
		return
	}
	switch t.kind {
	case "record":
		r.record(t, depth+1)
	case "array":
		r.blocks("[]", func() { r.value(t.parts[0], depth+1) })
	case "map":
		r.blocks("{}", func() {
			r.text()
			r.out = append(r.out, ':')
			r.value(t.parts[0], depth+1)
		})
	case "union": // it cannot hold a union
		if i := r.index(len(t.parts), "a union has no such branch"); r.err == nil {
			r.value(t.parts[i], depth)
		}
	default:
		r.scalar(t)
	}
}

func (r *avroReader) record(t *avroType, depth int) {
	r.out = append(r.out, '{')
	for i := 0; i < len(t.parts) && r.err == nil; i++ {
		if i > 0 {
			r.out = append(r.out, ',')
		}
		r.out = append(appendString(r.out, t.names[i]), ':')
		r.value(t.parts[i], depth)
	}
	r.out = append(r.out, '}')
}

// blocks reads the items of an array or a map. It allocates nothing for the count that a block claims.
func (r *avroReader) blocks(brackets string, item func()) {
	r.out = append(r.out, brackets[0])
	start := len(r.out)
	for count := r.long(); count != 0; count = r.long() {
		items := uint64(count)
		if count < 0 { // the size of the block follows
			items = -items
			r.long()
		}
		for ; items > 0 && r.err == nil; items-- {
			if len(r.out) > start {
				r.out = append(r.out, ',')
			}
			item()
		}
	}
	r.out = append(r.out, brackets[1])
}

func (r *avroReader) scalar(t *avroType) {
	switch t.kind {
	case "null":
		r.out = append(r.out, "null"...)
	case "boolean":
		b := r.fixed(1)
		if b > 1 {
			r.fail(errors.New("a boolean is neither 0 nor 1"))
		}
		r.out = strconv.AppendBool(r.out, b == 1)
	case "int", "long":
		n := r.long()
		if t.kind == "int" && n != int64(int32(n)) {
			r.fail(errors.New("an int has more than 32 bits"))
		}
		r.out = appendInteger(r.out, t.logical, n)
	case "float":
		r.out = appendFloat(r.out, float64(math.Float32frombits(uint32(r.fixed(4)))), 32)
	case "double":
		r.out = appendFloat(r.out, math.Float64frombits(r.fixed(8)), 64)
	case "string":
		r.text()
	case "enum":
		if i := r.index(len(t.names), "an enum has no such symbol"); r.err == nil {
			r.out = appendString(r.out, t.names[i])
		}
	case "bytes":
		r.out = appendBytes(r.out, t, r.take(r.long()))
	case "fixed":
		r.out = appendBytes(r.out, t, r.take(int64(t.size)))
	}
}

func (r *avroReader) text() {
	b := r.take(r.long())
	if !utf8.Valid(b) {
		r.fail(errors.New("a string is not UTF-8"))
	}
	r.out = appendString(r.out, string(b))
}

func (r *avroReader) long() int64 {
	n, size := binary.Varint(r.in)
	if size <= 0 {
		r.fail(errTruncated)
		return 0
	}
	r.in = r.in[size:]
	return n
}

func (r *avroReader) index(count int, otherwise string) int64 {
	i := r.long()
	if i < 0 || i >= int64(count) {
		r.fail(errors.New(otherwise))
	}
	return i
}

func (r *avroReader) take(n int64) (b []byte) {
	if n < 0 || n > int64(len(r.in)) {
		r.fail(errTruncated)
		return nil
	}
	b, r.in = r.in[:n], r.in[n:]
	return b
}

// fixed reads a little-endian number of up to eight bytes.
func (r *avroReader) fixed(size int64) uint64 {
	var b [8]byte
	copy(b[:], r.take(size))
	return binary.LittleEndian.Uint64(b[:])
}

func appendString(out []byte, s string) []byte {
	out = append(out, '"')
	for i := range len(s) {
		switch c := s[i]; {
		case c == '"', c == '\\':
			out = append(out, '\\', c)
		case c == '\n':
			out = append(out, `\n`...)
		case c < ' ':
			out = fmt.Appendf(out, `\u%04x`, c)
		default:
			out = append(out, c)
		}
	}
	return append(out, '"')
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

func appendBytes(out []byte, t *avroType, b []byte) []byte {
	if text, ok := logicalBytes(t, b); ok {
		return append(out, text...)
	}
	return append(base64.StdEncoding.AppendEncode(append(out, '"'), b), '"')
}
