package telemetry

import (
	"encoding/base64"
	"encoding/hex"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Subscription defines which metrics are wanted from which clients: a resource of Kafka's type CLIENT_METRICS.
type Subscription struct {
	Name     string
	Metrics  []string // prefixes of metric names; "*" means all
	Interval time.Duration
	// Match has patterns for properties of clients. A client must match all of them.
	Match map[Property]Pattern
}

// Pattern matches a whole text, such as a *regexp.Regexp with anchors.
type Pattern interface{ MatchString(string) bool }

// Property is a property of a client that subscriptions can match.
type Property string

// The properties, by Kafka's names.
const (
	InstanceID      Property = "client_instance_id"
	ClientID        Property = "client_id"
	SoftwareName    Property = "client_software_name"
	SoftwareVersion Property = "client_software_version"
	SourceAddress   Property = "client_source_address"
	SourcePort      Property = "client_source_port"
)

// Properties lists all properties.
var Properties = []Property{InstanceID, ClientID, SoftwareName, SoftwareVersion, SourceAddress, SourcePort}

// Client is the sender of a request.
type Client struct {
	Instance        [16]byte // assigned by the first broker; constant for the life of the client
	ID              string
	SoftwareName    string
	SoftwareVersion string
	Address         string
	Port            uint16
}

func (c *Client) property(p Property) string {
	switch p {
	case InstanceID:
		return base64.RawURLEncoding.EncodeToString(c.Instance[:]) // as Kafka prints a UUID
	case ClientID:
		return c.ID
	case SoftwareName:
		return c.SoftwareName
	case SoftwareVersion:
		return c.SoftwareVersion
	case SourceAddress:
		return c.Address
	case SourcePort:
		return strconv.Itoa(int(c.Port))
	default:
		return ""
	}
}

// matches reports whether a property matches a pattern. The instance id may also match in hexadecimal, which was its
// only form in version 0.2.0.
func (c *Client) matches(p Property, pattern Pattern) bool {
	return pattern.MatchString(c.property(p)) || p == InstanceID && pattern.MatchString(hex.EncodeToString(c.Instance[:]))
}

// wants reports whether the subscription is for a client.
func (s *Subscription) wants(c *Client) bool {
	for p, pattern := range s.Match {
		if !c.matches(p, pattern) {
			return false
		}
	}
	return true
}

// has reports whether a metric belongs to the subscription.
func (s *Subscription) has(metric string) bool {
	return slices.ContainsFunc(s.Metrics, func(prefix string) bool { return prefix == allMetrics || strings.HasPrefix(metric, prefix) })
}

const (
	// allMetrics means all metrics in Kafka. KIP-714 and some clients use an empty prefix instead, so clients get both.
	allMetrics      = "*"
	intervalDefault = 5 * time.Minute
)

// wish has the combined subscriptions for one client.
type wish struct {
	subscriptions []*Subscription
	metrics       []string
	interval      time.Duration
	id            int32 // subscription id: a hash of the wish, equal on every broker
}

func wishOf(all []Subscription, c *Client) wish {
	w := wish{interval: intervalDefault, metrics: []string{}}
	for i := range all {
		if s := &all[i]; s.wants(c) {
			w.subscriptions = append(w.subscriptions, s)
			w.metrics = append(w.metrics, s.Metrics...)
			w.interval = min(w.interval, s.Interval)
		}
	}
	slices.Sort(w.metrics)
	w.metrics = slices.Compact(w.metrics)
	if slices.Contains(w.metrics, allMetrics) {
		w.metrics = []string{"", allMetrics}
	}
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	_, _ = sum.Write([]byte(strings.Join(w.metrics, ",") + w.interval.String())) // writes to a hash never fail
	_, _ = sum.Write(c.Instance[:])
	w.id = int32(sum.Sum32())
	return w
}
