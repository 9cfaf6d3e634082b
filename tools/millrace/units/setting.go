package units

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// settingUnits are the units of the settings that are durations, by the last word of their names.
var settingUnits = map[string]time.Duration{"ms": time.Millisecond, "seconds": time.Second, "minutes": time.Minute, "hours": time.Hour}

// Setting converts the value of one of Kafka's settings to the plain number that brokers take: 7d becomes 604800000 for
// retention.ms and 168 for log.retention.hours. The name of the setting says its unit, so that this also works for settings
// that only another broker has. Whole numbers and the values of other settings are returned as they are.
func Setting(name, value string) (string, error) {
	text := strings.TrimSpace(value)
	if _, err := strconv.ParseInt(text, 10, 64); err == nil || text == "" {
		return value, nil
	}
	words := strings.Split(name, ".")
	last := words[len(words)-1]
	var n int64
	var err error
	switch {
	case slices.Contains(words, "retention") && slices.Contains([]string{"forever", "infinite", "unlimited"}, strings.ToLower(text)):
		n = -1
	case strings.HasSuffix(name, "auto.offset.reset"):
		return offsetReset(value)
	case settingUnits[last] != 0:
		n, err = durationIn(text, settingUnits[last], last)
	case strings.HasSuffix(name, ".bytes.per.second"):
		if _, err := strconv.ParseFloat(text, 64); err == nil { // the log cleaner's limit is a double
			return value, nil
		}
		n, err = Rate(text)
	case strings.HasSuffix(name, ".throttled.rate"):
		n, err = Rate(text)
	case last == "bytes" || strings.HasSuffix(name, ".buffer.size") || strings.HasSuffix(name, ".receive.size"):
		n, err = Size(text)
	default:
		return value, nil
	}
	return strconv.FormatInt(n, 10), err
}

// durationIn reads a duration, or a count of units whose digits are grouped, as a whole number of units.
func durationIn(text string, unit time.Duration, name string) (int64, error) {
	if m := term.FindStringSubmatch(text); m != nil && m[1] == text && len(text) <= textMax {
		return count(text)
	}
	d, err := Duration(text)
	if err == nil && d%unit != 0 {
		err = fmt.Errorf("%q is not a whole number of %s", text, name)
	}
	return int64(d / unit), err
}

// offsetReset converts the duration of by_duration:7d to ISO 8601.
func offsetReset(value string) (string, error) {
	const prefix = "by_duration:"
	text, ok := strings.CutPrefix(value, prefix)
	if !ok || !term.MatchString(text) {
		return value, nil
	}
	d, err := Duration(text)
	return prefix + "PT" + strconv.FormatFloat(d.Seconds(), 'f', -1, 64) + "S", err
}
