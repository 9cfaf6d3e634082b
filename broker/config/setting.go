package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Type is the type of a setting's value. The numbers are those of DescribeConfigs.
type Type int8

// The types of values.
const (
	Boolean Type = 1
	String  Type = 2
	Int     Type = 3
	Short   Type = 4
	Long    Type = 5
	Double  Type = 6
	List    Type = 7
	// Password is a String that is hidden in all output.
	Password Type = 9
)

func (t Type) String() string {
	switch t {
	case Boolean:
		return "boolean"
	case String:
		return "string"
	case Int:
		return "int"
	case Short:
		return "short"
	case Long:
		return "long"
	case Double:
		return "double"
	case List:
		return "list"
	case Password:
		return "password"
	default:
		return fmt.Sprintf("Type(%d)", int8(t))
	}
}

// Source is the origin of a value. The numbers are those of DescribeConfigs.
type Source int8

// The sources of values, in order of precedence.
const (
	DynamicTopic         Source = 1
	DynamicBroker        Source = 2
	DynamicDefaultBroker Source = 3
	StaticBroker         Source = 4
	Default              Source = 5
	DynamicLogger        Source = 6 // level of a logger
	DynamicClientMetrics Source = 7 // client metrics subscription
	DynamicGroup         Source = 8
)

// Update determines whether a broker setting can change while the broker runs.
type Update int8

// The ways to change a broker setting.
const (
	ReadOnly    Update = iota // only at the broker's start
	ClusterWide               // with IncrementalAlterConfigs, for one broker or for all
)

func (u Update) String() string {
	if u == ClusterWide {
		return "cluster-wide"
	}
	return "read-only"
}

// Setting is one row of the tables.
type Setting struct {
	Name string
	Type Type
	// Default is the default value. It is not used if Unset is set.
	Default string
	// Unset is set if there is no default: the value is null until it is set.
	Unset  bool
	Valid  Rule
	Update Update // of broker settings; topic settings can always change
	Doc    string
	// Inert is the reason why the setting is accepted but has no effect; empty if it has one.
	Inert string
	// InFile is the reason why the setting is ignored in a file and can only be set dynamically; empty for all others.
	InFile string
	// Foreign is the reason why an invalid value in a file is ignored, because it is something that only Kafka supports.
	// If it is empty an invalid value is an error.
	Foreign string
	// InKafka is Kafka's rule where it is wider than Valid. In a file, a value that passes only this rule is ignored with
	// a warning.
	InKafka Rule
	// Respell converts other spellings that Kafka accepts in a file; nil if there are none.
	Respell func(text string) string
	// Hidden is set if the description of a broker, topic or group omits the setting while it has its default, as in Kafka.
	Hidden bool
	// PerListener is set if a listener may have its own value (see Scope), PerMechanism if one of its SASL mechanisms
	// may.
	PerListener, PerMechanism bool
	// Synonyms of a topic setting are the broker settings for its default, in order of precedence. Those of a broker
	// setting are all settings with the same meaning, including itself.
	Synonyms []Synonym
}

// Synonym is a broker setting that determines the value of another one.
type Synonym struct {
	Name string
	// Scale is the factor from the synonym's unit (such as hours) to the setting's (ms).
	Scale int64
}

// Rule restricts the values of a setting beyond its type.
type Rule struct {
	// Text describes the valid values for the reference, such as "[1,...]".
	Text  string
	check func(v value) error
}

// atLeast is the rule for a lower limit, Kafka's Range.atLeast.
func atLeast(low int64) Rule {
	return Rule{
		Text: fmt.Sprintf("[%d,...]", low),
		check: func(v value) error {
			if v.n < low {
				return fmt.Errorf("value must be at least %d", low)
			}
			return nil
		},
	}
}

func between(low, high int64) Rule {
	return Rule{
		Text: fmt.Sprintf("[%d,...,%d]", low, high),
		check: func(v value) error {
			if v.n < low {
				return fmt.Errorf("value must be at least %d", low)
			}
			if v.n > high {
				return fmt.Errorf("value must be no more than %d", high)
			}
			return nil
		},
	}
}

func ratio() Rule {
	return Rule{
		Text: "[0,...,1]",
		check: func(v value) error {
			if v.f < 0 {
				return errors.New("value must be at least 0")
			}
			if v.f > 1 {
				return errors.New("value must be no more than 1")
			}
			return nil
		},
	}
}

// oneOf is the rule for a string, or a list of different strings, from a fixed set.
func oneOf(names ...string) Rule {
	return Rule{
		Text: fmt.Sprintf("%v", names),
		check: func(v value) error {
			for i, s := range v.elements() {
				if !slices.Contains(names, s) {
					return fmt.Errorf("string must be one of: %s", strings.TrimPrefix(joinComma(names), ", ")) // the first may be empty
				}
				if slices.Contains(v.elements()[:i], s) {
					return fmt.Errorf("the value %s is given twice", s)
				}
			}
			return nil
		},
	}
}
