package config

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"
)

// ErrInvalid is wrapped by every error about the name or value of a setting.
var ErrInvalid = errors.New("invalid configuration")

// Invalid is an error about a setting. Its text is for the user who set it.
type Invalid struct {
	Name   string
	Reason string
	// Malformed is set if the request itself is invalid, for example because a setting occurs twice or has no value, or if
	// Kafka calls it so.
	Malformed bool
}

func (e *Invalid) Error() string { return e.Reason }

// Unwrap returns ErrInvalid.
func (e *Invalid) Unwrap() error { return ErrInvalid }

func invalid(name, format string, args ...any) *Invalid {
	return &Invalid{Name: name, Reason: fmt.Sprintf(format, args...)}
}

func malformed(name, format string, args ...any) *Invalid {
	return &Invalid{Name: name, Reason: fmt.Sprintf(format, args...), Malformed: true}
}

// value is a parsed value. text is its canonical form.
type value struct {
	text string
	n    int64 // Int, Short, Long, and Boolean as 0 or 1
	f    float64
	list []string
	set  bool // false means null
}

// elements returns the strings that oneOf checks.
func (v value) elements() []string {
	if v.list != nil {
		return v.list
	}
	return []string{v.text}
}

// parse converts text to a value of the setting's type and applies its rule.
func (s *Setting) parse(text string) (value, error) {
	v := value{text: strings.TrimSpace(text), set: true}
	var err error
	switch s.Type {
	case Boolean:
		switch strings.ToLower(v.text) {
		case "true":
			v.text, v.n = "true", 1
		case "false":
			v.text = "false"
		default:
			err = errors.New("expected value to be either true or false")
		}
	case Short:
		err = v.integer(math.MinInt16, math.MaxInt16, "SHORT")
	case Int:
		err = v.integer(math.MinInt32, math.MaxInt32, "INT")
	case Long:
		err = v.integer(math.MinInt64, math.MaxInt64, "LONG")
	case Double:
		v.f, err = strconv.ParseFloat(v.text, 64)
		if err != nil || math.IsNaN(v.f) || math.IsInf(v.f, 0) {
			err = errors.New("not a number of type DOUBLE")
		}
	case List:
		v.list = splitList(v.text)
		v.text = strings.Join(v.list, ",")
	case String, Password:
	default:
		panic(fmt.Sprintf("BUG: setting %s has %v", s.Name, s.Type))
	}
	if err == nil && s.Valid.check != nil {
		err = s.Valid.check(v)
	}
	if err != nil {
		return value{}, invalid(s.Name, "Invalid value %s for configuration %s: %s", s.shown(text), s.Name, capitalized(err.Error()))
	}
	return v, nil
}

func (v *value) integer(low, high int64, name string) error {
	n, err := strconv.ParseInt(v.text, 10, 64)
	if err != nil || n < low || n > high {
		return fmt.Errorf("not a number of type %s", name)
	}
	v.n, v.text = n, strconv.FormatInt(n, 10)
	return nil
}

// splitList splits a comma-separated list and drops empty elements.
func splitList(text string) []string {
	list := []string{}
	for e := range strings.SplitSeq(text, ",") {
		if e = strings.TrimSpace(e); e != "" {
			list = append(list, e)
		}
	}
	return list
}

// shown returns a name or value for a message: shortened, and quoted if it has invisible characters.
func shown(s string) string {
	if strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsGraphic(r) || r != ' ' && unicode.IsSpace(r) }) {
		return strconv.Quote(shorten(s))
	}
	return shorten(s)
}

// shown returns a value of the setting for a message. It hides passwords.
func (s *Setting) shown(text string) string {
	if s.Type == Password {
		return hidden
	}
	return shorten(text)
}

// capitalized writes the reason for a refusal as Kafka does.
func capitalized(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

func joinComma(s []string) string { return strings.Join(s, ", ") }

// shorten limits the length of text from clients in answers and logs.
func shorten(s string) string {
	const most = 200
	s = WithoutSecrets(s)
	if len(s) > most {
		return s[:most] + "..."
	}
	return s
}
