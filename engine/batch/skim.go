package batch

import "math"

// skim passes over the records at the start of b that are complete and fulfil the rules. The first one has the index i.
// It returns their size, the index of the next record, and the largest of their timestamps and newest.
//
// Invariant: skim accepts only what the general walk (stream.inspectRecord) accepts. It refuses nothing: it stops before a
// record that is wrong, cut or unusual, and the general walk decides about that one.
func skim(b []byte, h *Header, rules *Rules, i int32, newest int64) (size int, next int32, _ int64) {
	lengthMax := uint64(math.MaxInt32)
	if rules.limitsRecords(h) {
		lengthMax = uint64(rules.RecordBytesMax)
	}
	for ; i < h.NumRecords; i++ {
		length, p := zigzagAt(b, size, shortBits)
		end := p + int(length>>1)
		if length&1 != 0 || end > len(b) || length>>1 > lengthMax {
			break
		}
		rec := b[:end]
		delta, p := zigzagAt(rec, p+1, longBits) // behind the attributes
		t := h.BaseTimestamp + (int64(delta>>1) ^ -int64(delta&1))
		if !rules.allowsTime(t) {
			break
		}
		offset, p := zigzagAt(rec, p, shortBits)
		if offset != uint64(i)<<1 {
			break
		}
		key, p := zigzagAt(rec, p, shortBits)
		if key&1 != 0 && (key != zigzagNull || rules.Keys) {
			break
		}
		value, p := zigzagAt(rec, p+int(key>>1), shortBits)
		if value&1 != 0 && value != zigzagNull {
			break
		}
		if p += int(value >> 1); (p != end-1 || rec[p] != 0) && !headersFill(rec, p) {
			break
		}
		size, newest = end, max(newest, t)
	}
	return size, i, newest
}

// skimRecord decodes the record at the start of b into rec, and returns its size. Like skim it refuses nothing: it returns 0 for a record
// that is wrong, cut or unusual, and parseRecord decides about that one.
func skimRecord(b []byte, rec *Record) (size int) {
	length, p := zigzagAt(b, 0, shortBits)
	end := p + int(length>>1)
	if length&1 != 0 || end > len(b) {
		return 0
	}
	b = b[:end]
	delta, p := zigzagAt(b, p+1, longBits) // behind the attributes
	offset, p := zigzagAt(b, p, shortBits)
	key, keyAt := zigzagAt(b, p, shortBits)
	keyEnd := keyAt + int(key>>1)
	value, valueAt := zigzagAt(b, keyEnd, shortBits)
	valueEnd := valueAt + int(value>>1)
	if offset&1 != 0 || key&1 != 0 && key != zigzagNull || value&1 != 0 && value != zigzagNull ||
		(valueEnd != end-1 || b[valueEnd] != 0) && !headersFill(b, valueEnd) {
		return 0
	}
	rec.TimestampDelta, rec.OffsetDelta = int64(delta>>1)^-int64(delta&1), int32(offset>>1)
	if rec.Key = b[keyAt:keyEnd:keyEnd]; key == zigzagNull {
		rec.Key = nil
	}
	if rec.Value = b[valueAt:valueEnd:valueEnd]; value == zigzagNull {
		rec.Value = nil
	}
	count, p := zigzagAt(b, valueEnd, shortBits)
	rec.Headers.Count, rec.Headers.raw = int(count>>1), b[p:]
	return end
}

// headersFill reports whether rec[p:] is exactly a count and that many headers.
func headersFill(rec []byte, p int) bool {
	count, p := zigzagAt(rec, p, shortBits)
	for ; count >= 2 && p < len(rec); count -= 2 {
		var key, value uint64
		key, p = zigzagAt(rec, p, shortBits)
		value, p = zigzagAt(rec, p+int(key>>1), shortBits)
		if key&1 != 0 || value&1 != 0 && value != zigzagNull {
			return false
		}
		p += int(value >> 1)
	}
	return count == 0 && p == len(rec)
}

const (
	// shortBits and longBits are one byte less than the longest varint and varlong, so that no value can overflow.
	shortBits = 28
	longBits  = 63

	zigzagNull = 1 // the length -1; every negative number is odd
)

// zigzagAt returns the varint at b[p:] without undoing its zigzag encoding, and the position behind it. If there is none
// of at most bits bits, that position is beyond len(b), and so is that of every later call. It must stay small enough to
// be inlined.
func zigzagAt(b []byte, p int, bits uint) (u uint64, next int) {
	if uint(p) < uint(len(b)) && b[p] < 0x80 {
		return uint64(b[p]), p + 1
	}
	for shift := uint(0); uint(p) < uint(len(b)) && shift < bits; shift += 7 {
		u |= uint64(b[p]&0x7f) << (shift & 63)
		if b[p] < 0x80 {
			return u, p + 1
		}
		p++
	}
	return 0, 1 << 62
}
