package config

import (
	"errors"
	"slices"
)

// A default retention of 0 is a common slip for "no limit", and would empty every topic that inherits it. Only a topic itself may have it.

const zeroRetention = "a default of 0 would delete all records of the topics that inherit it: write -1 for no limit, or a positive value"

// notZero is the rule of log.retention.bytes. Kafka starts with 0, so a file's 0 is ignored, which leaves no limit.
func notZero() Rule {
	return Rule{Text: "-1, or [1,...]", check: func(v value) error {
		if v.n == 0 {
			return errors.New(zeroRetention)
		}
		return nil
	}}
}

// parseDynamic is parse for a broker setting in the metadata. A file may have a retention of 0 beside a finer unit, as in Kafka. The
// metadata may not, because the removal of that unit would bring it into effect.
func (s *Setting) parseDynamic(text string) (value, error) {
	v, err := s.parse(text)
	if err == nil && v.n == 0 && slices.Equal(s.Synonyms, retentionMsFamily) {
		return v, refuseZero(s.Name)
	}
	return v, err
}

func refuseZero(name string) error {
	return invalid(name, "Invalid value 0 for configuration %s: %s", name, zeroRetention)
}

// checkDefaultRetention refuses a file whose effective retention is 0, as Kafka does.
func (sn *snapshot) checkDefaultRetention() error {
	for _, syn := range retentionMsFamily {
		if v := sn.values[syn.Name]; v.set && v.n == 0 {
			return refuseZero(syn.Name)
		} else if v.set {
			break
		}
	}
	return nil
}

// retentionPrecedence returns the order of the units of the default retention. A dynamic value that a finer unit in the file would
// hide is refused, but the refusing node knows only its own file, and only as that is now. So such a value comes first if it keeps
// records longer.
func (sn *snapshot) retentionPrecedence(file map[string]string) []Synonym {
	first := func(in ...map[string]string) (at int, millis int64) {
		for i, syn := range retentionMsFamily {
			if slices.ContainsFunc(in, func(values map[string]string) bool { return has(values, syn.Name) }) {
				return i, longer(value{n: saturate(sn.values[syn.Name].n, syn.Scale)})
			}
		}
		return 0, 0
	}
	at, dynamic := first(sn.perBroker, sn.cluster)
	if _, usual := first(sn.perBroker, sn.cluster, file); dynamic <= usual {
		return retentionMsFamily
	}
	return slices.Concat(retentionMsFamily[at:at+1], retentionMsFamily[:at], retentionMsFamily[at+1:])
}
