package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// asKafkaReads rewrites a value of a file that Kafka reads more leniently than Setting.parse does. It returns other
// values unchanged.
func (s *Setting) asKafkaReads(text string) string {
	if s.Respell != nil {
		text = s.Respell(text)
	}
	switch {
	case strings.HasPrefix(s.Name, "millrace."):
		return text
	case s.Type == List:
		return withoutRepeats(text)
	case s.Type == Double:
		return javaDouble(text)
	default:
		return text
	}
}

// whyIgnored returns the reason why a value that the setting's rule refuses is ignored in a file; "" if it is an error.
func (s *Setting) whyIgnored(text string) string {
	if s.InKafka.check == nil {
		return s.Foreign
	}
	wider := *s
	wider.Valid = s.InKafka
	if _, err := wider.parse(text); err != nil {
		return ""
	}
	return fmt.Sprintf("%s is not among the valid values here, %s: the default applies", s.shown(text), s.Valid.Text)
}

// withoutRepeats keeps the first of equal elements of a list.
func withoutRepeats(text string) string {
	all := splitList(text)
	seen := make(map[string]bool, len(all))
	kept := slices.DeleteFunc(slices.Clone(all), func(e string) bool {
		again := seen[e]
		seen[e] = true
		return again
	})
	if len(kept) == len(all) {
		return text
	}
	return strings.Join(kept, ",")
}

// javaDouble rewrites the forms of Java's Double.parseDouble that Setting.parse lacks: Infinity, and the suffixes d and f.
func javaDouble(text string) string {
	number := strings.TrimSpace(text)
	if strings.TrimPrefix(number, "+") == "Infinity" {
		return strconv.FormatFloat(math.MaxFloat64, 'E', -1, 64)
	}
	if last := len(number) - 1; last > 0 && strings.ContainsRune("dDfF", rune(number[last])) {
		if _, err := strconv.ParseFloat(number[:last], 64); err == nil {
			return number[:last]
		}
	}
	return text
}

// anyValue is the rule of a setting that Kafka does not restrict beyond its type.
func anyValue() Rule { return Rule{check: func(value) error { return nil }} }

// assignorNames replaces the classes of Kafka's own assignors by their names.
func assignorNames(text string) string {
	const own = "org.apache.kafka.coordinator.group.assignor."
	names := map[string]string{own + "UniformAssignor": "uniform", own + "RangeAssignor": "range"}
	list := splitList(text)
	for i, e := range list {
		if name, ok := names[e]; ok {
			list[i] = name
		}
	}
	return strings.Join(list, ",")
}

// namesOrClasses is the rule for a list whose elements are among names, or are Java classes with a package.
func namesOrClasses(names ...string) Rule {
	return Rule{check: func(v value) error {
		neither := func(e string) bool { return !slices.Contains(names, e) && !strings.Contains(e, ".") }
		if len(v.list) == 0 || slices.ContainsFunc(v.list, neither) {
			return errors.New("names or classes are needed")
		}
		return nil
	}}
}
