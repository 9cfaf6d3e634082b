package units

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Day is 24 hours, whatever the calendar says.
const Day = 24 * time.Hour

var durationUnits = map[time.Duration][]string{
	time.Nanosecond:  {"ns"},
	time.Microsecond: {"us", "µs", "μs"},
	time.Millisecond: {"ms", "msec", "millis", "millisecond", "milliseconds"},
	time.Second:      {"s", "sec", "secs", "second", "seconds"},
	time.Minute:      {"m", "min", "mins", "minute", "minutes"},
	time.Hour:        {"h", "hr", "hrs", "hour", "hours"},
	Day:              {"d", "day", "days"},
	7 * Day:          {"w", "wk", "week", "weeks"},
}

// calendarUnits have no fixed length.
var calendarUnits = []string{"mo", "mon", "month", "months", "y", "yr", "yrs", "year", "years"}

// isoDuration is the part of ISO 8601 that has a fixed length. Kafka's tools take durations in this form.
var isoDuration = regexp.MustCompile(`^(?i)P((?:[\d.]+W)?(?:[\d.]+D)?)(?:T((?:[\d.]+H)?(?:[\d.]+M)?(?:[\d.]+S)?))?$`)

// Duration reads a duration that is not negative and has a unit: 90s, 1h30m, 7d, 1.5 hours, 2 weeks, PT15M.
func Duration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return d, nil
	}
	rest, err := tidy(text)
	if err != nil {
		return 0, err
	}
	if m := isoDuration.FindStringSubmatch(rest); m != nil {
		rest = strings.ToLower(m[1] + m[2])
	}
	var sum time.Duration
	for more := true; more; more = rest != "" {
		m := term.FindStringSubmatch(rest)
		if m == nil {
			return 0, notADuration(text)
		}
		rest = strings.TrimPrefix(strings.TrimLeft(rest[len(m[0]):], ", "), "and ")
		unit, err := durationUnit(m[2], rest == "", text)
		if err != nil {
			return 0, err
		}
		n, err := number(m[1])
		if err != nil {
			return 0, err
		}
		part, err := scaled(n, int64(unit), text)
		if err != nil || time.Duration(part) > math.MaxInt64-sum {
			return 0, fmt.Errorf("%q is too long: the limit is 292 years", text)
		}
		sum += time.Duration(part)
	}
	return sum, nil
}

// durationUnit returns the length of a unit. last says that the unit ends text, which is for the error.
func durationUnit(name string, last bool, text string) (time.Duration, error) {
	lower := strings.ToLower(name)
	switch {
	case name == "" && last:
		return 0, fmt.Errorf("%q needs a unit at its end: ms, s, m, h, d or w", text)
	case name == "M":
		return 0, fmt.Errorf("%q is ambiguous: write m for minutes, or a month in days, such as 30d", text)
	case slices.Contains(calendarUnits, lower):
		return 0, fmt.Errorf("%q is ambiguous, because months and years differ in length: write days, such as 30d or 365d", text)
	}
	for unit, names := range durationUnits {
		if slices.Contains(names, lower) {
			return unit, nil
		}
	}
	return 0, notADuration(text)
}

func notADuration(text string) error {
	return fmt.Errorf("%q is not a duration: write 500ms, 30s, 15m, 1h30m or 7d", text)
}

// FormatDuration shortens a duration to its two largest units, in a form that Duration reads: 45s, 3m20s, 2d4h.
func FormatDuration(d time.Duration) string {
	switch {
	case d >= Day:
		return fmt.Sprintf("%dd%dh", d/Day, d%Day/time.Hour)
	case d >= time.Hour:
		return fmt.Sprintf("%dh%dm", d/time.Hour, d%time.Hour/time.Minute)
	case d >= time.Minute:
		return fmt.Sprintf("%dm%ds", d/time.Minute, d%time.Minute/time.Second)
	default:
		return fmt.Sprintf("%ds", max(d, 0)/time.Second)
	}
}
