package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Op is an operation of IncrementalAlterConfigs. The numbers are Kafka's.
type Op int8

// The operations.
const (
	OpSet      Op = 0
	OpDelete   Op = 1
	OpAppend   Op = 2 // add to a list
	OpSubtract Op = 3 // remove from a list
)

// Alteration is one operation on one setting.
type Alteration struct {
	Name  string
	Op    Op
	Value *string // nil: null
}

func (a Alteration) String() string {
	value := ""
	if a.Value != nil {
		value = *a.Value
	}
	switch a.Op {
	case OpDelete:
		return a.Name + " back to its default"
	case OpAppend:
		return a.Name + "+=" + value
	case OpSubtract:
		return a.Name + "-=" + value
	default:
		return a.Name + "=" + value
	}
}

// Change is the result of a series of alterations.
type Change struct {
	// Values has all values after the change.
	Values map[string]string
	Set    map[string]string // values to write
	Delete []string          // values to remove
	// Expect and ExpectAbsent have the values, and the missing ones, that append and subtract operations were based on.
	// The change must not be applied if they have changed.
	Expect       map[string]string
	ExpectAbsent []string
}

// expect makes the change fail unless a setting is still as in stored.
func (c *Change) expect(stored map[string]string, name string) {
	text, ok := stored[name]
	if !ok {
		c.ExpectAbsent = append(c.ExpectAbsent, name)
		return
	}
	if c.Expect == nil {
		c.Expect = map[string]string{}
	}
	c.Expect[name] = text
}

// AlterTopic applies alterations to a topic's overrides, and checks the result.
func (b *Broker) AlterTopic(current map[string]string, ops []Alteration) (Change, error) {
	c, err := alter(current, ops, topicByName, unknownTopic, func(s *Setting) string {
		return b.topicValue(b.current.Load(), s, nil).text
	})
	if err != nil {
		return c, err
	}
	// Only new values are checked by themselves. An invalid one from another version must not prevent other changes.
	return c, b.checkTopic(b.Topic(c.Values))
}

// AlterBroker applies alterations to the dynamic settings of one broker or of all, and checks the result. Kafka tells the
// client of a value that brokers cannot have that the request is invalid, and only of a wrong append or subtract that the
// configuration is. inherited has the cluster-wide settings if current has those of one broker, and is nil otherwise.
func (b *Broker) AlterBroker(current, inherited map[string]string, ops []Alteration) (Change, error) {
	c, err := alter(current, ops, brokerByName, unknownBroker, func(s *Setting) string {
		return b.resolve(nil, inherited).values[s.Name].text
	})
	if err == nil {
		err = b.ValidateBroker(c.Set)
	}
	if err == nil {
		err = b.checkConnectionsAfter(c)
	}
	var i *Invalid
	if errors.As(err, &i) && !slices.ContainsFunc(ops, func(o Alteration) bool { return o.Name == i.Name && o.needsList() }) {
		err = &Invalid{Name: i.Name, Reason: i.Reason, Malformed: true}
	}
	return c, err
}

// needsList reports whether the alteration is one of a list, but the broker's setting is not.
func (a *Alteration) needsList() bool {
	s := brokerByName[a.Name]
	return (a.Op == OpAppend || a.Op == OpSubtract) && (s == nil || s.Type != List)
}

// alter applies alterations to the settings in known. unknown returns the error for other names. inherited returns the
// value that an append starts from if the resource has none of its own: the one that it inherits. Kafka starts from the
// built-in default, so that appending compact to an inherited compact would switch deletion on.
func alter(current map[string]string, ops []Alteration, known map[string]*Setting, unknown func(string) error, inherited func(*Setting) string) (Change, error) {
	c := Change{Values: maps.Clone(current), Set: map[string]string{}, Expect: map[string]string{}}
	if c.Values == nil {
		c.Values = map[string]string{}
	}
	done := map[string]bool{}
	for _, op := range ops {
		if op.Name == "" {
			return c, malformed("", "a config entry without a name")
		}
		if done[op.Name] {
			return c, malformed(op.Name, "Error due to duplicate config keys")
		}
		done[op.Name] = true
		s := known[op.Name]
		if op.Op == OpDelete {
			// Every existing value can be removed, even of an unknown setting. Removing a missing value of an unsupported
			// Kafka setting succeeds too, because Kafka's tools remove such settings together with others.
			if _, there := current[op.Name]; s == nil && !there && entryFor(op.Name) == nil && !among(protective, op.Name) {
				return c, unknown(op.Name)
			}
			delete(c.Values, op.Name)
			c.Delete = append(c.Delete, op.Name)
			continue
		}
		if s == nil {
			return c, unknown(op.Name)
		}
		if op.Value == nil {
			return c, malformed(op.Name, "Null value not supported for : %s", op.Name)
		}
		text := *op.Value
		if op.Op == OpAppend || op.Op == OpSubtract {
			if s.Type != List {
				return c, invalid(op.Name, "Can't %s to key %s because its type is not LIST.", op.Op, op.Name)
			}
			own, there := current[op.Name]
			if there {
				c.Expect[op.Name] = own
			} else {
				own = inherited(s)
				c.ExpectAbsent = append(c.ExpectAbsent, op.Name)
			}
			text = op.Op.combine(splitList(own), splitList(text))
		} else if op.Op != OpSet {
			return c, malformed(op.Name, "Unknown config operation %d", int8(op.Op))
		}
		v, err := s.parse(text)
		if err != nil {
			return c, err
		}
		c.Values[op.Name], c.Set[op.Name] = v.text, v.text
	}
	return c, nil
}

func (o Op) combine(have, operand []string) string {
	out := slices.Clone(have)
	for _, e := range operand {
		switch {
		case o == OpAppend && !slices.Contains(out, e):
			out = append(out, e)
		case o == OpSubtract:
			out = slices.DeleteFunc(out, func(s string) bool { return s == e })
		}
	}
	return strings.Join(out, ",")
}

func (o Op) String() string {
	switch o {
	case OpSet:
		return "SET"
	case OpDelete:
		return "DELETE"
	case OpAppend:
		return "APPEND"
	case OpSubtract:
		return "SUBTRACT"
	default:
		return fmt.Sprintf("Op(%d)", int8(o))
	}
}
