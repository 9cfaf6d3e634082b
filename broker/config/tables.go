package config

import (
	"slices"
	"strings"
)

// The settings by name. Read-only after init.
var (
	topicByName  = map[string]*Setting{}
	brokerByName = map[string]*Setting{}
	allBroker    []*Setting // sorted by name
)

// brokerTables has the broker settings that are not the default of a topic setting, by section of the reference.
var brokerTables = []struct {
	title    string
	settings []Setting
}{
	{"Broker settings", brokerSettings},
	{"Listeners and TLS", listenerSettings},
	{"Authentication", loginSettings},
	{"Delegation tokens", tokenSettings},
	{"Transactions", transactionSettings},
	{"Consumer groups of the newer protocol", consumerGroupSettings},
	{"Share groups", shareGroupSettings},
	{"Streams groups", streamsGroupSettings},
	{"ACLs", aclSettings},
	{"Quotas of clients", quotaSettings},
	{"Tiered storage", tierSettings},
	{"Repair and balancing", balanceSettings},
	{"Millrace's own settings", millraceSettings},
}

func init() {
	for i := range topicSettings {
		s := &topicSettings[i]
		s.Update = ClusterWide
		topicByName[s.Name] = s
	}
	add := func(list []Setting) {
		for i := range list {
			s := &list[i]
			if brokerByName[s.Name] != nil {
				panic("BUG: two settings named " + s.Name)
			}
			if s.Synonyms == nil {
				s.Synonyms = under(s.Name)
			}
			brokerByName[s.Name] = s
			allBroker = append(allBroker, s)
		}
	}
	for _, t := range brokerTables {
		add(t.settings)
	}
	add(brokerDefaults())
	slices.SortFunc(allBroker, func(a, b *Setting) int { return strings.Compare(a.Name, b.Name) })
}

// brokerDefaults returns the broker settings that are the defaults of topic settings, such as log.segment.bytes for
// segment.bytes.
func brokerDefaults() []Setting {
	var list []Setting
	for i := range topicSettings {
		t := &topicSettings[i]
		for j, syn := range t.Synonyms {
			s := Setting{
				Name: syn.Name, Type: t.Type, Valid: t.Valid, Update: ClusterWide, Inert: t.Inert,
				Doc: "Default of the topic setting " + t.Name + ".",
			}
			switch t.Name {
			case RetentionMs, FlushMs:
				s.Valid = Rule{} // EngineConfig raises negative values, and retention.go refuses a retention of 0
			case RetentionBytes:
				s.Valid, s.InKafka = notZero(), atLeast(0)
			}
			if syn.Scale != 1 {
				s.Type, s.Valid = Int, unitRule(t.Name)
				s.Doc = "Default of the topic setting " + t.Name + ", in " + unitName(syn.Scale) + "."
			}
			if len(t.Synonyms) > 1 {
				s.Synonyms = t.Synonyms
			}
			if j == len(t.Synonyms)-1 {
				// Only the last synonym has a default. One for an earlier synonym would always take precedence over it.
				s.Default = unscale(t.Default, syn.Scale)
			} else {
				s.Unset = true
			}
			list = append(list, s)
		}
	}
	return list
}

// unitRule returns the rule for the variants of a topic setting in hours or minutes.
func unitRule(topic string) Rule {
	switch topic {
	case RetentionMs:
		return Rule{}
	case SegmentMs:
		return atLeast(1)
	default:
		return atLeast(0)
	}
}

func unitName(scale int64) string {
	if scale == hourMillis {
		return "hours"
	}
	return "minutes"
}

// TopicNames returns the names of all topic settings, sorted.
func TopicNames() []string {
	names := make([]string, len(topicSettings))
	for i := range topicSettings {
		names[i] = topicSettings[i].Name
	}
	return names
}

// BrokerNames returns the names of all broker settings, sorted.
func BrokerNames() []string {
	names := make([]string, len(allBroker))
	for i, s := range allBroker {
		names[i] = s.Name
	}
	return names
}
