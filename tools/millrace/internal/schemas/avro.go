package schemas

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"strconv"
)

// avroReader turns Avro's binary encoding into JSON. Each value adds to out, so the limit of out also bounds the time.
type avroReader struct {
	output
	in []byte
	// lost is why the reader no longer knows where the next value begins. Reads then return zeros, and open values are closed.
	lost error
	// unread is the input from the value on at which the reader was lost.
	unread []byte
	// rootBranch is the branch of a union at the top if that is ambiguous and has a name.
	rootBranch string
}

// paddingMax bytes may follow even the shortest record.
const paddingMax = 8

func (t *avroType) decode(p payload, left *budget) decoded {
	if p.json {
		return jsonSchema{t.name}.decode(p, left)
	}
	if t.kind == "bytes" && !p.apicurio { // Confluent's serializers write these without a length
		p.bytes = append(binary.AppendVarint(nil, int64(len(p.bytes))), p.bytes...)
	}
	r, top := avroReader{in: p.bytes, output: output{limit: int(*left)}}, t
	if branch, n := binary.Varint(p.bytes); t.kind == "union" && n > 0 && branch >= 0 && branch < int64(len(t.parts)) {
		top = t.parts[branch]
	}
	r.value(t, 0)
	read := len(p.bytes) - len(r.in) - len(r.unread)
	if r.lost != nil || len(r.in) > 0 { // nothing confirms that such strings were strings
		r.read -= r.otherText
	}
	switch {
	case r.lost != nil && len(r.unread) > read:
		r.fail(r.lost)
	case len(r.in) > 0:
		r.trailing(top, read)
	}
	d := r.finish(top.name, left)
	d.branch = r.rootBranch
	return d
}

// trailing marks the bytes behind the last value. A record at the top keeps its fields where they are.
func (r *avroReader) trailing(top *avroType, read int) {
	const why = "bytes are left after its last value"
	switch {
	case top.kind == "record" && len(r.in) <= max(read, paddingMax):
		r.out = r.out[:len(r.out)-1]
	case len(r.in) <= read:
		r.out = slices.Insert(r.out, 0, []byte(`{"@value":`)...)
	default:
		r.fail(errors.New(why))
		return
	}
	r.misfits++
	r.markBytes(why, r.in)
	r.write("}")
}

// lose keeps the first reason.
func (r *avroReader) lose(why error) {
	if r.lost == nil {
		r.lost, r.in = why, nil
	}
}

func (r *avroReader) going() bool { return r.lost == nil && r.err == nil }

// value writes a value, or the mark of the place where the reader was lost.
func (r *avroReader) value(t *avroType, depth int) {
	if !r.within(depth) {
		return
	}
	in, start, before := r.in, len(r.out), r.tally
	switch t.kind {
	case "record":
		r.record(t, depth+1)
	case "array":
		r.blocks("[]", t.parts[0], depth+1)
	case "map":
		r.blocks("{}", t.parts[0], depth+1)
	case "union":
		r.union(t, depth)
	default:
		r.scalar(t)
	}
	if r.lost != nil && r.unread == nil { // it was lost in this very value
		r.out, r.tally = append(r.out[:start], '{'), before
		r.markUnread(in)
		r.write("}")
	}
}

// markUnread adds the rest of the input to an open object.
func (r *avroReader) markUnread(in []byte) {
	r.misfits++
	r.unread = append([]byte{}, in...) // not nil
	r.markBytes(r.lost.Error(), in)
}

func (r *avroReader) union(t *avroType, depth int) {
	i := r.long()
	if i < 0 || i >= int64(len(t.parts)) {
		r.lose(errors.New("a union has no such branch"))
	}
	if r.lost != nil {
		return
	}
	branch, start := t.parts[i], len(r.out)
	if branch.kind == "null" {
		r.read++ // the index was read
	}
	switch r.value(branch, depth); { // a branch is no union, so this ends
	case r.err != nil || !t.isAmbiguous(int(i), r.out[start]):
	case depth == 0 && branch.name != "":
		r.rootBranch = branch.name
	default:
		r.out = append(slices.Insert(r.out, start, branchPrefix(branch.label())...), '}')
	}
}

// branchPrefix begins the object that names a branch, as in Avro's JSON.
func branchPrefix(label string) []byte {
	return append(appendString([]byte{'{'}, label, avroEscapes), ':')
}

func (r *avroReader) record(t *avroType, depth int) {
	r.write("{")
	i := 0
	for ; i < len(t.parts) && r.going(); i++ {
		r.member(t.names[i])
		r.value(t.parts[i], depth)
	}
	r.misfits += len(t.parts) - i
	r.write("}")
}

// blocks reads the items of an array or a map. It allocates nothing for the count that a block claims.
func (r *avroReader) blocks(brackets string, item *avroType, depth int) {
	r.write(brackets[:1])
	isMap, start := brackets == "{}", len(r.out)
	var in []byte // from the last count or key on
	for items := uint64(0); r.going(); items-- {
		if in = r.in; items == 0 {
			if items = r.blockCount(); items == 0 {
				break
			}
		}
		if !isMap {
			r.comma()
		} else if key := r.take(r.long()); r.lost == nil {
			r.key(key, avroEscapes)
		} else {
			break
		}
		r.value(item, depth)
	}
	switch {
	case r.lost == nil && len(r.out) == start:
		r.read++
	case r.lost != nil && item.kind != "record" && item.kind != "union": // any bytes pass for numbers, so the whole value is marked
		r.unread = nil
	case r.lost == nil || r.unread != nil:
	case isMap:
		r.markUnread(in)
	default:
		r.comma()
		r.write("{")
		r.markUnread(in)
		r.write("}")
	}
	r.write(brackets[1:])
}

func (r *avroReader) blockCount() uint64 {
	count := r.long()
	if count >= 0 {
		return uint64(count)
	}
	if r.long(); r.lost != nil { // the size of the block follows
		return 0
	}
	return -uint64(count)
}

func (r *avroReader) scalar(t *avroType) {
	switch t.kind {
	case "null":
		r.write("null")
		return
	case "string":
		r.text(r.take(r.long()), avroEscapes)
		return
	case "boolean":
		b := r.fixed(1)
		if b > 1 {
			r.markNumber("a boolean is neither 0 nor 1", int64(b))
			return
		}
		r.out = strconv.AppendBool(r.out, b == 1)
	case "int", "long":
		n := r.long()
		if t.kind == "int" && n != int64(int32(n)) {
			r.markNumber("an int has more than 32 bits", n)
			return
		}
		r.out = appendInteger(r.out, t.logical, n)
	case "enum":
		i := r.long()
		if r.lost != nil {
			return
		} else if i < 0 || i >= int64(len(t.names)) {
			r.markNumber("an enum has no such symbol", i)
			return
		}
		r.out = appendString(r.out, t.names[i], avroEscapes)
	case "float":
		r.out = appendFloat(r.out, float64(math.Float32frombits(uint32(r.fixed(4)))), 32)
	case "double":
		r.out = appendFloat(r.out, math.Float64frombits(r.fixed(8)), 64)
	case "bytes":
		r.out = appendBytes(r.out, t, r.take(r.long()))
	case "fixed":
		r.out = appendBytes(r.out, t, r.take(int64(t.size)))
	default:
		r.lose(t.missing)
	}
	r.read++
}

func (r *avroReader) long() int64 {
	n, size := binary.Varint(r.in)
	if size <= 0 {
		r.lose(errTruncated)
		return 0
	}
	r.in = r.in[size:]
	return n
}

func (r *avroReader) take(n int64) (b []byte) {
	if n < 0 || n > int64(len(r.in)) {
		r.lose(errTruncated)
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
