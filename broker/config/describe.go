package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Entry is one setting in an answer to DescribeConfigs.
type Entry struct {
	Name     string
	Value    *string // nil means null
	Source   Source
	ReadOnly bool
	Type     Type
	// Sensitive is set for passwords, whose values are not returned.
	Sensitive bool
	Doc       string
	// Synonyms has all values that the setting could take, in order of precedence. The first is the current one.
	Synonyms []EntrySynonym
}

// EntrySynonym is the value of a setting from one source.
type EntrySynonym struct {
	Name   string
	Value  *string
	Source Source
}

// DescribeTopic returns a topic's settings with these names, or all if names is nil. It ignores unknown names, as Kafka
// does.
func (b *Broker) DescribeTopic(overrides map[string]string, names []string) []Entry {
	return b.describeOverrides(topicSettings, overrides, DynamicTopic, names)
}

// describeOverrides returns the settings of a resource whose defaults are broker settings.
func (b *Broker) describeOverrides(list []Setting, overrides map[string]string, source Source, names []string) []Entry {
	sn := b.current.Load()
	var out []Entry
	for i := range list {
		s := &list[i]
		if names != nil && !slices.Contains(names, s.Name) {
			continue
		}
		v := b.topicValue(sn, s, overrides)
		e := Entry{Name: s.Name, Value: &v.text, Type: s.Type, Doc: s.documentation()}
		// MirrorMaker 2 leaves read-only settings out. For one that Kafka refuses, the copy would get none of the topic's settings.
		e.ReadOnly = source == DynamicTopic && !s.kafkaTakes(v)
		if text, ok := overrides[s.Name]; ok {
			if v, err := s.parse(text); err == nil {
				e.Synonyms = append(e.Synonyms, EntrySynonym{s.Name, &v.text, source})
			}
		}
		for _, syn := range sn.precedence(s) {
			e.Synonyms = append(e.Synonyms, b.chain(sn, brokerByName[syn.Name])...)
		}
		if len(s.Synonyms) == 0 {
			e.Synonyms = append(e.Synonyms, EntrySynonym{s.Name, &s.Default, Default})
		}
		if e.Source = e.Synonyms[0].Source; !s.Hidden || e.Source != Default {
			out = append(out, e)
		}
	}
	return out
}

// kafkaTakes reports whether Kafka accepts a topic setting with this value.
func (s *Setting) kafkaTakes(v value) bool {
	switch s.Name {
	case SegmentBytes:
		return v.n >= kafkaSegmentBytesMin
	case RemoteStorageEnable: // Kafka has no tiered storage by default
		return v.n == 0
	default:
		return s.Name != WriteCaching && !strings.HasPrefix(s.Name, "millrace.")
	}
}

// DescribeBroker returns the settings of this broker with these names, or all if names is nil.
func (b *Broker) DescribeBroker(names []string) []Entry {
	sn := b.current.Load()
	var out []Entry
	for _, s := range allBroker {
		if names != nil && !slices.Contains(names, s.Name) {
			continue
		}
		e := Entry{Name: s.Name, Source: Default, ReadOnly: s.Update == ReadOnly, Type: s.Type, Sensitive: s.Type == Password, Doc: s.documentation()}
		if v := sn.values[s.Name]; v.set {
			e.Value = s.visible(v.text)
		}
		if own := b.chain(sn, s); len(own) > 0 {
			e.Source = own[0].Source
		}
		if s.Hidden && e.Source == Default {
			continue
		}
		for _, syn := range sn.precedence(s) {
			e.Synonyms = append(e.Synonyms, b.chain(sn, brokerByName[syn.Name])...)
		}
		out = append(out, e)
	}
	return append(out, b.describeScoped(names)...)
}

// describeScoped returns the settings for single listeners.
func (b *Broker) describeScoped(names []string) []Entry {
	var out []Entry
	for _, name := range slices.Sorted(maps.Keys(b.static)) {
		if brokerByName[name] != nil || names != nil && !slices.Contains(names, name) {
			continue
		}
		s := find(name)
		text := s.visible(b.static[name])
		out = append(out, Entry{
			Name: name, Value: text, Source: StaticBroker, ReadOnly: true, Type: s.Type, Sensitive: s.Type == Password, Doc: s.documentation(),
			Synonyms: []EntrySynonym{{name, text, StaticBroker}},
		})
	}
	return out
}

// visible returns a value for an answer: nil, which means null, for a password.
func (s *Setting) visible(text string) *string {
	if s.Type == Password {
		return nil
	}
	return &text
}

// DescribeDynamic returns only the given dynamic values, of a broker or, with DynamicDefaultBroker, of the cluster. Kafka
// does the same for the default broker entity.
func DescribeDynamic(values map[string]string, source Source, names []string) []Entry {
	var out []Entry
	for _, s := range allBroker {
		text, ok := values[s.Name]
		if !ok || names != nil && !slices.Contains(names, s.Name) {
			continue
		}
		out = append(out, Entry{
			Name: s.Name, Value: &text, Source: source, ReadOnly: s.Update == ReadOnly, Type: s.Type, Doc: s.documentation(),
			Synonyms: []EntrySynonym{{s.Name, &text, source}},
		})
	}
	return out
}

// chain returns the values of one broker setting from all sources, in order of precedence.
func (b *Broker) chain(sn *snapshot, s *Setting) []EntrySynonym {
	var out []EntrySynonym
	for _, l := range b.levels(sn) {
		if text, ok := l.values[s.Name]; ok {
			out = append(out, EntrySynonym{s.Name, s.visible(text), l.source})
		}
	}
	if !s.Unset {
		out = append(out, EntrySynonym{s.Name, &s.Default, Default})
	}
	return out
}

// documentation returns the setting's description. For settings without effect it has the reason.
func (s *Setting) documentation() string {
	if s.Inert != "" {
		return fmt.Sprintf("%s Accepted, without effect: %s.", s.Doc, s.Inert)
	}
	return s.Doc
}
