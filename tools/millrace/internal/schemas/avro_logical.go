package schemas

import (
	"fmt"
	"math"
	"strconv"
	"time"
)

const localLayout = "2006-01-02T15:04:05.999999999"

// avroTimes describes the logical types of dates and times. Read-only.
var avroTimes = map[string]struct {
	kind   string
	unit   time.Duration
	layout string
}{
	"date":                   {"int", 24 * time.Hour, time.DateOnly},
	"time-millis":            {"int", time.Millisecond, clockLayout},
	"time-micros":            {"long", time.Microsecond, clockLayout},
	"timestamp-millis":       {"long", time.Millisecond, time.RFC3339Nano},
	"timestamp-micros":       {"long", time.Microsecond, time.RFC3339Nano},
	"timestamp-nanos":        {"long", time.Nanosecond, time.RFC3339Nano},
	"local-timestamp-millis": {"long", time.Millisecond, localLayout},
	"local-timestamp-micros": {"long", time.Microsecond, localLayout},
	"local-timestamp-nanos":  {"long", time.Nanosecond, localLayout},
}

const clockLayout = "15:04:05.999999"

// appendInteger writes an int or a long, or the time that it stands for. A time that its layout cannot express stays a number.
func appendInteger(out []byte, logical string, n int64) []byte {
	form, isTime := avroTimes[logical]
	if !isTime {
		return strconv.AppendInt(out, n, 10)
	}
	var t time.Time
	if form.unit > time.Second { // a date has 32 bits
		t = time.Unix(n*int64(form.unit/time.Second), 0).UTC()
	} else {
		perSecond := int64(time.Second / form.unit)
		t = time.Unix(n/perSecond, n%perSecond*int64(form.unit)).UTC()
	}
	if t.Year() < 1 || t.Year() > 9999 || form.layout == clockLayout && (n < 0 || n >= int64(24*time.Hour/form.unit)) {
		return strconv.AppendInt(out, n, 10)
	}
	return append(t.AppendFormat(append(out, '"'), form.layout), '"')
}

// appendBytes writes a decimal, a UUID, or else base64.
func appendBytes(out []byte, t *avroType, b []byte) []byte {
	switch {
	case t.logical == "decimal":
		if text, ok := decimalText(b, t.scale); ok {
			return append(out, text...)
		}
	case t.logical == "uuid" && len(b) == 16:
		return fmt.Appendf(out, `"%x-%x-%x-%x-%x"`, b[:4], b[4:6], b[6:8], b[8:10], b[10:])
	}
	return appendBase64(out, b)
}

// annotate gives t the logical type in its attributes. It ignores an invalid one, as Avro's specification demands.
func (t *avroType) annotate(attributes map[string]any) {
	logical, _ := attributes["logicalType"].(string)
	valid := avroTimes[logical].kind == t.kind || logical == "uuid" && t.kind == "fixed" && t.size == 16
	if logical == "decimal" && (t.kind == "bytes" || t.kind == "fixed") {
		precision, _ := integer(attributes["precision"])
		scale, hasScale := integer(attributes["scale"])
		fits := t.kind == "bytes" || float64(precision) <= (8*float64(t.size)-1)*math.Log10(2)
		t.scale, valid = scale, fits && precision > 0 && scale >= 0 && scale <= precision && (hasScale || attributes["scale"] == nil)
	}
	if valid {
		t.logical = logical
	}
}
