package config

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"
	"time"
)

// Broker has the settings of one broker: static ones from the file and the command line, and dynamic ones from the
// metadata, which take precedence. It may be used by any goroutine.
type Broker struct {
	static  map[string]string // in canonical form, valid; read-only
	current atomic.Pointer[snapshot]
}

// snapshot has the values of all broker settings at one moment. It is immutable.
type snapshot struct {
	perBroker, cluster map[string]string // valid dynamic values
	values             map[string]value  // resolved values by name, before synonyms are applied
	consumerGroup      ConsumerGroup     // of groups without settings of their own
	retention          []Synonym         // see retentionPrecedence

	storedPerBroker, storedCluster map[string]string // the dynamic values with the invalid ones
}

// Dynamic has the dynamic broker settings. The image of the metadata implements it.
type Dynamic interface {
	// BrokerConfig returns the values for one broker, ClusterConfig the cluster-wide ones.
	BrokerConfig(id int32) map[string]string
	ClusterConfig() map[string]string
}

// New returns the settings for the values in a file and on a command line. Unknown and unsupported names are errors;
// Parse handles them before.
func New(values map[string]string) (*Broker, error) {
	b, err := parseAll(values)
	if err != nil {
		return nil, err
	}
	return b, b.check()
}

// parseAll checks each value separately.
func parseAll(values map[string]string) (*Broker, error) {
	b := &Broker{static: make(map[string]string, len(values))}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		s := find(name)
		if s == nil {
			return nil, unknownBroker(name)
		}
		v, err := s.parse(values[name])
		if err != nil {
			return nil, err
		}
		b.static[name] = v.text
	}
	b.nameNodeTwice()
	b.deriveTierSwitch()
	b.current.Store(b.resolve(nil, nil))
	return b, nil
}

// nameNodeTwice sets both node.id and broker.id if one of them is set, because tools read either.
func (b *Broker) nameNodeTwice() {
	id, ok := b.static["node.id"]
	old, okOld := b.static["broker.id"]
	switch {
	case ok && !okOld:
		b.static["broker.id"] = id
	case okOld && !ok:
		b.static["node.id"] = old
	}
}

// check makes the checks that involve several settings.
func (b *Broker) check() error {
	if a, ok := b.static["node.id"]; ok {
		if old, both := b.static["broker.id"]; both && a != old {
			return invalid("node.id", "node.id (%s) and broker.id (%s) differ: they are two names of one setting", a, old)
		}
	}
	if _, err := b.AdvertisedListeners(); err != nil {
		return err
	}
	if err := b.checkLogins(); err != nil {
		return err
	}
	if err := connectionLimits(b.current.Load()).check(); err != nil {
		return err
	}
	if err := b.current.Load().checkDefaultRetention(); err != nil {
		return err
	}
	return b.checkTopicDefaults()
}

// SetDynamic applies the dynamic settings of an image. It ignores unknown settings and invalid values, which other
// versions may have written. It reports whether the settings have changed.
func (b *Broker) SetDynamic(d Dynamic) (changed bool) {
	perBroker, cluster := d.BrokerConfig(b.NodeID()), d.ClusterConfig()
	old := b.current.Load()
	if maps.Equal(old.storedPerBroker, perBroker) && maps.Equal(old.storedCluster, cluster) {
		return false
	}
	b.current.Store(b.resolve(perBroker, cluster))
	return true
}

// dynamic returns a copy of the dynamic settings that hold for this broker.
func (b *Broker) dynamic() map[string]string {
	sn := b.current.Load()
	merged := maps.Clone(sn.cluster)
	maps.Copy(merged, sn.perBroker)
	return merged
}

// resolve computes every broker setting.
func (b *Broker) resolve(perBroker, cluster map[string]string) *snapshot {
	sn := &snapshot{perBroker: map[string]string{}, cluster: map[string]string{}, values: make(map[string]value, len(allBroker))}
	sn.storedPerBroker, sn.storedCluster = maps.Clone(perBroker), maps.Clone(cluster)
	take := func(from, to map[string]string) {
		for name, text := range from {
			s := brokerByName[name]
			if s == nil || s.Update == ReadOnly {
				continue
			}
			if v, err := s.parseDynamic(text); err == nil {
				to[name] = v.text
			}
		}
	}
	take(perBroker, sn.perBroker)
	take(cluster, sn.cluster)
	for _, s := range allBroker {
		sn.values[s.Name] = b.valueOf(sn, s)
	}
	sn.retention = sn.retentionPrecedence(b.static)
	sn.consumerGroup = b.consumerGroup(sn, nil)
	return sn
}

// valueOf resolves one broker setting without its synonyms.
func (b *Broker) valueOf(sn *snapshot, s *Setting) value {
	for _, l := range b.levels(sn) {
		if text, ok := l.values[s.Name]; ok {
			return mustParse(s, text)
		}
	}
	if s.Unset {
		return value{}
	}
	return mustParse(s, s.Default)
}

// level is one source of broker settings with its values.
type level struct {
	source Source
	values map[string]string
}

func (b *Broker) levels(sn *snapshot) [3]level {
	return [3]level{{DynamicBroker, sn.perBroker}, {DynamicDefaultBroker, sn.cluster}, {StaticBroker, b.static}}
}

// mustParse parses a value that has been checked before.
func mustParse(s *Setting, text string) value {
	v, err := s.parse(text)
	if err != nil {
		panic(fmt.Sprintf("BUG: a value in use is not valid: %v", err))
	}
	return v
}

// get returns the current value of a broker setting.
func (b *Broker) get(name string) value {
	v, ok := b.current.Load().values[name]
	if !ok {
		panic("BUG: no broker setting " + name)
	}
	return v
}

func (b *Broker) long(name string) int64           { return b.get(name).n }
func (b *Broker) millis(name string) time.Duration { return b.duration(name, time.Millisecond) }

// century is used for unlimited durations.
const century = 100 * 365 * 24 * time.Hour

// duration returns a setting that is a number of units. Unlimited values become a century, which can be added to a time
// without an overflow.
func (b *Broker) duration(name string, unit time.Duration) time.Duration {
	return min(time.Duration(saturate(b.long(name), int64(unit))), century)
}

// isGiven reports whether a setting has an explicit value, even if it equals the default.
func (b *Broker) isGiven(name string) bool {
	for _, l := range b.levels(b.current.Load()) {
		if _, ok := l.values[name]; ok {
			return true
		}
	}
	return false
}

// saturate multiplies without an overflow. Negative numbers give -1.
func saturate(n, by int64) int64 {
	const most = 1<<63 - 1
	switch {
	case n < 0:
		return -1
	case by > 1 && n > most/by:
		return most
	default:
		return n * by
	}
}

// unscale converts a default to the unit of a synonym.
func unscale(text string, scale int64) string {
	if scale == 1 {
		return text
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n%scale != 0 {
		panic("BUG: " + text + " is no multiple of its unit")
	}
	return strconv.FormatInt(n/scale, 10)
}
