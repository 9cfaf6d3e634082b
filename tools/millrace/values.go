package main

import (
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"millrace/tools/millrace/units"
)

// seconds is a flag value: a duration (1m30s, 7d) or a bare number of seconds (30).
type seconds time.Duration

func (s *seconds) String() string        { return time.Duration(*s).String() }
func (s *seconds) Type() string          { return "duration" }
func (s *seconds) Set(text string) error { return setDuration((*time.Duration)(s), text, time.Second) }

// milliseconds is a flag value: a duration or a bare number of milliseconds, as Kafka's linger.ms.
type milliseconds time.Duration

func (m *milliseconds) String() string { return time.Duration(*m).String() }
func (m *milliseconds) Type() string   { return "duration" }

func (m *milliseconds) Set(text string) error {
	return setDuration((*time.Duration)(m), text, time.Millisecond)
}

// setDuration reads a duration, or a bare number that counts unit.
func setDuration(d *time.Duration, text string, unit time.Duration) (err error) {
	n, err := strconv.ParseFloat(text, 64)
	switch {
	case err != nil:
		*d, err = units.Duration(text)
	case n < 0 || n > math.MaxInt32 || math.IsNaN(n):
		err = fmt.Errorf("%s is not between 0 and %d", text, math.MaxInt32)
	default:
		*d = time.Duration(n * float64(unit))
	}
	return err
}

// age is a flag value: a duration that needs a unit. A negative one lies in the future.
type age time.Duration

func (a *age) String() string { return time.Duration(*a).String() }
func (a *age) Type() string   { return "duration" }

func (a *age) Set(text string) error {
	length, negative := strings.CutPrefix(text, "-")
	d, err := units.Duration(length)
	if *a = age(d); negative {
		*a = -*a
	}
	return err
}

// days is a flag value: a number of days, or a duration of whole days (12w).
type days int

func (d *days) String() string { return strconv.Itoa(int(*d)) }
func (d *days) Type() string   { return "days" }

func (d *days) Set(text string) error {
	if n, err := strconv.ParseInt(text, 0, 0); err == nil {
		*d = days(n)
		return nil
	}
	length, err := units.Duration(text)
	if err == nil && length%units.Day != 0 {
		err = fmt.Errorf("%q is not a whole number of days", text)
	}
	*d = days(length / units.Day)
	return err
}

// byteSize is a flag value: a number of bytes with an optional unit.
type byteSize int64

func (b *byteSize) Type() string { return "size" }

// String returns the exact size, in the largest unit that divides it.
func (b *byteSize) String() string {
	for i, name := range []string{"GiB", "MiB", "KiB"} {
		if unit := byteSize(1) << (30 - 10*i); *b != 0 && *b%unit == 0 {
			return strconv.FormatInt(int64(*b/unit), 10) + name
		}
	}
	return strconv.FormatInt(int64(*b), 10)
}

func (b *byteSize) Set(text string) error {
	n, err := units.Size(text)
	*b = byteSize(n)
	return err
}

// parseSetting reads key=value. It converts a value with a unit to the number that brokers take, and prints that number.
func parseSetting(text string, notices io.Writer) (key, value string, err error) {
	key, typed, ok := strings.Cut(text, "=")
	if !ok {
		return "", "", usagef("%q is not a setting: write key=value", text)
	}
	if value, err = units.Setting(key, typed); err != nil {
		return "", "", fmt.Errorf("%s: %w", key, err) // the exit code is that of a value that the broker rejects
	}
	if value != typed {
		notef(notices, "%s is sent as %s", text, value)
	}
	return key, value, nil
}
