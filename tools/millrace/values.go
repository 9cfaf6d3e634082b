package main

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"millrace/tools/millrace/internal/retention"
	"millrace/tools/millrace/units"
)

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
	} else {
		noteForgottenUnit(notices, key, value)
	}
	return key, value, nil
}

// noteForgottenUnit prints a notice for a retention that is probably meant as days, seconds or gigabytes.
func noteForgottenUnit(notices io.Writer, key, value string) {
	n, err := strconv.Atoi(value)
	if err != nil || n <= 0 {
		return
	}
	switch name := strings.TrimPrefix(key, "log."); {
	case name == "retention.ms" && n%3600 == 0 && n%60_000 != 0: // whole hours as seconds, and no whole minutes as milliseconds
		notef(notices, "%s=%d is %s; for %s write %[2]ds", key, n, retention.Millis(int64(n)), retention.Millis(int64(n)*1000))
	case n >= 1000:
	case name == "retention.ms":
		notef(notices, "%s=%d is %s, so records are deleted almost at once; for days write %[2]dd", key, n, numberOf(n, "millisecond"))
	case name == "retention.bytes":
		notef(notices, "%s=%d is %s, so almost all records are deleted; for gigabytes write %[2]dGB", key, n, numberOf(n, "byte"))
	}
}
