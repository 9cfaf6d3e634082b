package units

import (
	"strconv"
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // the machine may have no time zones
)

var durations = map[string]time.Duration{
	"0": 0, "500ms": 500 * time.Millisecond, "1h30m": 90 * time.Minute, "1h 30m": 90 * time.Minute, "1 hour, 30 mins": 90 * time.Minute,
	"1 hour and 30 minutes": 90 * time.Minute, "1.5h": 90 * time.Minute, "1,5 h": 90 * time.Minute, "7d": 7 * Day, " 7\u00a0Days ": 7 * Day,
	"1w": 7 * Day, "1d12h": 36 * time.Hour, ".5d": 12 * time.Hour, "010d": 10 * Day, "24H": Day, "P7D": 7 * Day, "PT15M": 15 * time.Minute,
	"P1DT0.5S": Day + 500*time.Millisecond, "86,400,000 ms": Day, "86 400 s": Day,
}

func TestDuration(t *testing.T) {
	for text, want := range durations {
		if got, err := Duration(text); err != nil || got != want {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"": "not a duration", "soon": "not a duration", "-1d": "not a duration", "1GB": "not a duration", "P": "not a duration", "P1M": "not a duration",
		"1:30": "not a duration", "30": "needs a unit", "1h30": "needs a unit", "1M": "m for minutes", "1 month": "30d", "2y": "365d",
		"1,500s": "write 1500 or 1.500", "1.2.3s": "not a number", "999999d": "too long", "100000d100000d": "too long", strings.Repeat("1", 200): "longer than",
	} {
		if got, err := Duration(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, %v; want an error with %q", text, got, err, want)
		}
	}
}

var sizes = map[string]int64{
	"0": 0, "+17": 17, "100B": 100, "100 bytes": 100, "4KiB": 4 << 10, "4kb": 4 << 10, "64m": 64 << 20, "512Mi": 512 << 20, "1 GB": 1 << 30, "1.5GB": 3 << 29,
	"1,5 GB": 3 << 29, "0,125k": 128, "2TB": 2 << 40, "1,048,576": 1 << 20, "1.048.576": 1 << 20, "1_048_576": 1 << 20, "1 048 576": 1 << 20, "9223372036854775807": 1<<63 - 1,
}

func TestSize(t *testing.T) {
	for text, want := range sizes {
		if got, err := Size(text); err != nil || got != want {
			t.Errorf("%q: %d, %v; want %d", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"": "not a size", "-1": "not a size", "7d": "not a size", "1GB2": "not a size", "1ms": "not a size", "1MB/s": "not a size", "100Mbit": "bits", "10Mbps": "bits",
		"1,024MB": "write 1024 or 1.024", "1.000": "without a unit", "1,5": "without a unit", "8192PiB": "too large",
	} {
		if got, err := Size(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %d, %v; want an error with %q", text, got, err, want)
		}
	}
}

var now = time.Date(2026, 12, 26, 18, 0, 0, 0, time.UTC)

var times = map[string]string{
	"2026-12-26 13:00": "13:00:00", "2026-12-26T13:00": "13:00:00", "2026/12/26 9:05:07": "09:05:07", "2026-12-26": "00:00:00", "2026-12-26 13:00:01,250": "13:00:01.25",
	"2026-12-26T13:00:00+01:00": "12:00:00", "2026-12-26 13:00 -0330": "16:30:00", "2026-12-26 13:00 UTC+2": "11:00:00", "2026-12-26 13:00:00 +0100 CET": "12:00:00",
	"2026-12-26 13:00z": "13:00:00", "2026-12-26 13:00 Asia/Tokyo": "04:00:00", "@1798290000000": "13:00:00", "now": "18:00:00", "90m": "16:30:00", "-2h": "16:00:00",
	"0.5 days ago": "06:00:00",
}

func TestTime(t *testing.T) {
	for text, want := range times {
		got, notice, err := Time(text, now)
		if err != nil || notice != "" || got.UTC().Format("2006-01-02 15:04:05.999") != "2026-12-26 "+want {
			t.Errorf("%q: %v, %q, %v; want %s", text, got, notice, err, want)
		}
	}
	for text, want := range map[string]string{
		"": "not a time", "soon": "not a time", "0s": "not a time", "1M": "m for minutes", "01/02/2026": "year first", "26.12.2026 13:00": "year first",
		"13:00": "write 2026-12-26 13:00", "2026-02-30": "calendar", "2026-12-26 25:00": "calendar", "2026-12-26 13:00 CST": "ambiguous", "2026-12-26 1:00 pm": "24 hours",
		"2026-10-25 02:30 Europe/Berlin": "skip or repeat", "2026-03-29 02:30 Europe/Berlin": "skip or repeat", "@1798290000": "is @1798290000000", "@x": "milliseconds",
	} {
		if got, _, err := Time(text, now); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, %v; want an error with %q", text, got, err, want)
		}
	}
}

func TestTimeWithoutAZoneOutsideOfUTC(t *testing.T) {
	here := now.In(time.FixedZone("", 9*3600))
	if _, _, err := Time("2026-12-26 13:00", here); err == nil || !strings.Contains(err.Error(), "'2026-12-26 13:00 local' or '2026-12-26 13:00 UTC'") {
		t.Errorf("the error is %v", err)
	}
	if got, notice, err := Time("2026-12-26 13:00 local", here); err != nil || notice != "" || FormatTime(got) != "2026-12-26T04:00:00Z" {
		t.Errorf("local: %v, %q, %v", got, notice, err)
	}
	for text, want := range map[string]string{"2026-12-26": "2026-12-26T00:00:00Z", "2026-12-26T13:00:00": "2026-12-26T13:00:00Z"} {
		if got, notice, err := Time(text, here); err != nil || !strings.Contains(notice, "UTC") || FormatTime(got) != want {
			t.Errorf("%s: %v, %q, %v", text, got, notice, err)
		}
	}
}

func TestSetting(t *testing.T) {
	for given, want := range map[string]string{
		"retention.ms=7d": "604800000", "retention.ms=5m": "300000", "retention.bytes=5m": "5242880", "retention.ms= -1": " -1", "retention.ms=forever": "-1",
		"retention.ms=604,800,000": "604800000", "retention.ms=": "", "log.retention.hours=7d": "168", "offsets.retention.minutes=1h": "60", "quota.window.size.seconds=1m": "60",
		"leader.replication.throttled.rate=10MB/s": "10485760", "log.cleaner.io.max.bytes.per.second=1.5E8": "1.5E8", "log.cleaner.dedupe.buffer.size=1k": "1024",
		"group.max.size=1k": "1k", "cleanup.policy=compact": "compact", "share.auto.offset.reset=by_duration:1d": "by_duration:PT86400S",
		"share.auto.offset.reset=by_duration:P1D": "by_duration:P1D", "share.auto.offset.reset=earliest": "earliest",
	} {
		name, value, _ := strings.Cut(given, "=")
		if got, err := Setting(name, value); err != nil || got != want {
			t.Errorf("%s: %q, %v; want %q", given, got, err, want)
		}
	}
	for given, want := range map[string]string{
		"retention.ms=1GB": "not a duration", "retention.bytes=7d": "not a size", "retention.ms=1M": "ambiguous", "retention.ms=60.000": "ambiguous",
		"log.retention.hours=90m": "whole number of hours", "segment.ms=forever": "not a duration",
	} {
		name, value, _ := strings.Cut(given, "=")
		if got, err := Setting(name, value); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %q, %v; want an error with %q", given, got, err, want)
		}
	}
}

func TestFormats(t *testing.T) {
	for bytes, want := range map[int64]string{0: "0 B", 1023: "1023 B", 1536: "1.5 KiB", 1<<20 - 1: "1.0 MiB", 5 << 40: "5.0 TiB", 1 << 62: "4096.0 PiB"} {
		if got := FormatSize(bytes); got != want {
			t.Errorf("%d: %s, want %s", bytes, got, want)
		}
	}
	for d, want := range map[time.Duration]string{-time.Second: "0s", 59 * time.Second: "59s", 200 * time.Second: "3m20s", 61 * time.Minute: "1h1m", 52 * time.Hour: "2d4h"} {
		if got := FormatDuration(d); got != want {
			t.Errorf("%v: %s, want %s", d, got, want)
		}
	}
}

// FuzzUnits checks that no amount is negative, that what is printed can be read again, and that the forms of Go's own parsers
// keep their meaning.
func FuzzUnits(f *testing.F) {
	for text := range durations {
		f.Add(text)
	}
	for text := range sizes {
		f.Add(text)
	}
	for text := range times {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		d, err := Duration(text)
		if again, errAgain := Duration(FormatDuration(d)); d < 0 || errAgain != nil || again > d || d-again >= time.Hour {
			t.Errorf("the duration %v, %v reads back as %v, %v", d, err, again, errAgain)
		}
		if ms, errSetting := Setting("retention.ms", text); err == nil && errSetting == nil && d != 0 && ms != strconv.FormatInt(d.Milliseconds(), 10) {
			t.Errorf("the duration %v is the setting %s", d, ms)
		}
		size, err := Size(text)
		if plain, notPlain := strconv.ParseUint(text, 10, 63); size < 0 || notPlain == nil && len(text) <= textMax && (err != nil || size != int64(plain)) {
			t.Errorf("the size is %d, %v", size, err)
		}
		at, _, err := Time(text, now.In(time.FixedZone("", 3600)))
		for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05", time.DateOnly} {
			if want, notISO := time.Parse(layout, text); notISO == nil && len(text) <= textMax && (err != nil || !at.Equal(want)) {
				t.Errorf("the time is %v, %v; want %v", at, err, want)
			}
		}
	})
}
