package config

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
)

// Some broker settings have several names, mostly for several units. As in Kafka an earlier name wins over a later one, whatever
// their sources are. Kafka lets only the first name change at run time. Here all may, unless the change would have no effect.

// HasSynonyms reports whether a broker setting has other names.
func HasSynonyms(name string) bool {
	s := brokerByName[name]
	return s != nil && len(s.Synonyms) > 1
}

// namedSource has the settings of one source, with words that say where they are.
type namedSource struct {
	where  string
	values map[string]string
}

// Precedence tells which of several names wins on one broker, at one moment.
type Precedence struct {
	id   int32
	file namedSource
	sn   *snapshot
}

// PrecedenceOn returns the Precedence for a broker's present settings.
func PrecedenceOn(b *Broker) Precedence {
	id := b.NodeID()
	return Precedence{id, namedSource{fmt.Sprint("in the configuration file of broker ", id), b.static}, b.current.Load()}
}

func ofBroker(id int32, values map[string]string) namedSource {
	return namedSource{fmt.Sprint("among the dynamic settings of broker ", id), values}
}

func ofCluster(values map[string]string) namedSource {
	return namedSource{"among the dynamic settings of all brokers", values}
}

// sourced is a setting's value in one source.
type sourced struct{ name, text, where string }

func (v sourced) String() string { return fmt.Sprintf("%s=%s %s", v.name, v.text, v.where) }

// firstOf returns the first valid value that the sources have for one of some names.
func firstOf(names []Synonym, sources []namedSource) (_ sourced, ok bool) {
	for _, syn := range names {
		for _, source := range sources {
			if text, ok := source.values[syn.Name]; ok {
				if _, err := brokerByName[syn.Name].parseDynamic(text); err == nil {
					return sourced{syn.Name, text, source.where}, true
				}
			}
		}
	}
	return sourced{}, false
}

// winner returns the value under another name that takes precedence over the broker setting, if the sources have one.
func (s *Setting) winner(sources []namedSource) (_ sourced, ok bool) {
	return firstOf(s.Synonyms[:slices.IndexFunc(s.Synonyms, func(syn Synonym) bool { return syn.Name == s.Name })], sources)
}

// CheckBrokerEffect refuses alterations of one broker's dynamic settings that would have no effect. after has these settings after the
// change, and before has them now.
func (p Precedence) CheckBrokerEffect(ops []Alteration, id int32, before, after, cluster map[string]string) error {
	sources := []namedSource{ofBroker(id, after), ofCluster(cluster)}
	if id == p.id {
		sources = append(sources, p.file)
	}
	return checkEffect(ops, before, sources)
}

// CheckClusterEffect is CheckBrokerEffect for the dynamic settings of all brokers. brokers has the own settings of each. A broker's
// own value under the same name refuses nothing: it is a deliberate exception, and the default must be set before it is removed.
func (p Precedence) CheckClusterEffect(ops []Alteration, before, after map[string]string, brokers map[int32]map[string]string) error {
	sources := []namedSource{ofCluster(after), p.file}
	for _, id := range slices.Sorted(maps.Keys(brokers)) {
		sources = append(sources, ofBroker(id, brokers[id]))
	}
	return checkEffect(ops, before, sources)
}

// checkEffect checks alterations of the first source, which had the values in before.
func checkEffect(ops []Alteration, before map[string]string, sources []namedSource) error {
	for _, op := range ops {
		s := brokerByName[op.Name]
		switch {
		case s == nil:
		case op.Op != OpDelete:
			if w, ok := s.winner(sources); ok {
				return malformed(s.Name, "%s would have no effect, because %s wins: set %s instead", op, w, w.name)
			}
		case !slices.ContainsFunc(ops, func(o Alteration) bool { return s.isNamed(o.Name) && (o.Op != OpDelete || has(before, o.Name)) }):
			if w, ok := firstOf(s.Synonyms, sources[:1]); ok {
				return malformed(s.Name, "%s is not set, so its removal would have no effect: %s stays; remove that instead", s.Name, w)
			}
		}
	}
	return nil
}

// Ineffective returns a sentence for each dynamic value that this broker does not follow, with the step that mends it. An earlier
// version has stored such a value, or a node with another file has accepted it.
func (p Precedence) Ineffective() (all []string) {
	sn := p.sn
	sources := []namedSource{ofBroker(p.id, sn.perBroker), ofCluster(sn.cluster), p.file}
	for resource, values := range map[string]map[string]string{"broker": sn.storedCluster, fmt.Sprint("broker:", p.id): sn.storedPerBroker} {
		for name, text := range values {
			s := brokerByName[name]
			if s == nil || s.Update == ReadOnly {
				continue
			}
			if _, err := s.parseDynamic(text); err != nil {
				all = append(all, fmt.Sprintf("%v; the broker ignores the value, and this removes it: millrace config unset %s %s", err, resource, name))
			} else if w, ok := s.winner(sources); ok && name != sn.retention[0].Name {
				all = append(all, fmt.Sprintf("%s=%s has no effect, because %s wins: millrace config set %s %s=... changes the value", name, text, w, resource, w.name))
			}
		}
	}
	slices.Sort(all)
	return all
}

// isNamed reports whether a name is that of the broker setting or of a synonym.
func (s *Setting) isNamed(name string) bool {
	return slices.ContainsFunc(s.Synonyms, func(syn Synonym) bool { return syn.Name == name })
}

// precedence returns the synonyms of a setting in the order in which they hold.
func (sn *snapshot) precedence(s *Setting) []Synonym {
	if slices.Equal(s.Synonyms, retentionMsFamily) {
		return sn.retention
	}
	return s.Synonyms
}

func has(values map[string]string, name string) bool {
	_, ok := values[name]
	return ok
}

// StrongestRetention returns NAME=VALUE for a setting. A default retention is given under the name that wins over the other units.
func StrongestRetention(name, text string) string {
	i := slices.IndexFunc(retentionMsFamily, func(syn Synonym) bool { return syn.Name == name })
	if n, err := strconv.ParseInt(text, 10, 64); i > 0 && err == nil {
		return fmt.Sprintf("%s=%d", retentionMsFamily[0].Name, max(saturate(n, retentionMsFamily[i].Scale), -1))
	}
	return name + "=" + text
}
