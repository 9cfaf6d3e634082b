package schemas

import (
	"fmt"
	"strconv"
	"time"

	"github.com/twmb/avro"
)

// A decimal with more bytes or a larger scale stays base64, because printing it takes more than linear time.
const decimalBytesMax, decimalScaleMax = 128, 300

const localLayout = "2006-01-02T15:04:05.999999999"

// avroTimes describes the logical types of dates and times. Read-only.
var avroTimes = map[string]struct {
	unit   time.Duration
	layout string
}{
	"date":                   {24 * time.Hour, time.DateOnly},
	"time-millis":            {time.Millisecond, clockLayout},
	"time-micros":            {time.Microsecond, clockLayout},
	"timestamp-millis":       {time.Millisecond, time.RFC3339Nano},
	"timestamp-micros":       {time.Microsecond, time.RFC3339Nano},
	"timestamp-nanos":        {time.Nanosecond, time.RFC3339Nano},
	"local-timestamp-millis": {time.Millisecond, localLayout},
	"local-timestamp-micros": {time.Microsecond, localLayout},
	"local-timestamp-nanos":  {time.Nanosecond, localLayout},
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

// logicalBytes returns the JSON of a decimal or a UUID.
func logicalBytes(t *avroType, b []byte) (text string, ok bool) {
	switch {
	case t.logical == "decimal" && len(b) <= decimalBytesMax && t.scale <= decimalScaleMax:
		return avro.RatFromBytes(b, t.scale).FloatString(t.scale), true
	case t.logical == "uuid" && len(b) == 16:
		return fmt.Sprintf(`"%x-%x-%x-%x-%x"`, b[:4], b[4:6], b[6:8], b[8:10], b[10:]), true
	}
	return "", false
}
