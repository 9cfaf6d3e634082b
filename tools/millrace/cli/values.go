package cli

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"millrace/tools/millrace/units"
)

// Seconds is a flag value: a duration (1m30s, 7d) or a bare number of seconds (30).
type Seconds time.Duration

// String implements pflag.Value.
func (s *Seconds) String() string { return time.Duration(*s).String() }

// Type implements pflag.Value.
func (s *Seconds) Type() string { return "duration" }

// Set implements pflag.Value.
func (s *Seconds) Set(text string) error { return setDuration((*time.Duration)(s), text, time.Second) }

// Milliseconds is a flag value: a duration or a bare number of milliseconds, as Kafka's linger.ms.
type Milliseconds time.Duration

// String implements pflag.Value.
func (m *Milliseconds) String() string { return time.Duration(*m).String() }

// Type implements pflag.Value.
func (m *Milliseconds) Type() string { return "duration" }

// Set implements pflag.Value.
func (m *Milliseconds) Set(text string) error {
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

// ByteSize is a flag value: a number of bytes with an optional unit.
type ByteSize int64

// Type implements pflag.Value.
func (b *ByteSize) Type() string { return "size" }

// String returns the exact size, in the largest unit that divides it.
func (b *ByteSize) String() string {
	for i, name := range []string{"GiB", "MiB", "KiB"} {
		if unit := ByteSize(1) << (30 - 10*i); *b != 0 && *b%unit == 0 {
			return strconv.FormatInt(int64(*b/unit), 10) + name
		}
	}
	return strconv.FormatInt(int64(*b), 10)
}

// Set implements pflag.Value.
func (b *ByteSize) Set(text string) error {
	n, err := units.Size(text)
	*b = ByteSize(n)
	return err
}

// Age is a flag value: a duration that needs a unit. A negative one lies in the future.
type Age time.Duration

func (a *Age) String() string { return time.Duration(*a).String() }

func (a *Age) Type() string { return "duration" }

func (a *Age) Set(text string) error {
	length, negative := strings.CutPrefix(text, "-")
	d, err := units.Duration(length)
	if *a = Age(d); negative {
		*a = -*a
	}
	return err
}

// Days is a flag value: a number of days, or a duration of whole days (12w).
type Days int

func (d *Days) String() string { return strconv.Itoa(int(*d)) }

func (d *Days) Type() string { return "days" }

func (d *Days) Set(text string) error {
	if n, err := strconv.ParseInt(text, 0, 0); err == nil {
		*d = Days(n)
		return nil
	}
	length, err := units.Duration(text)
	if err == nil && length%units.Day != 0 {
		err = fmt.Errorf("%q is not a whole number of days", text)
	}
	*d = Days(length / units.Day)
	return err
}
