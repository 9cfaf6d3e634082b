package config

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
)

const (
	perIPLimit     = "max.connections.per.ip"
	perIPOverrides = "max.connections.per.ip.overrides"
)

// ConnectionLimits are max.connections and max.connections.per.ip with its overrides. Two of them are equal if these
// settings are.
type ConnectionLimits struct {
	Total, PerIP int
	overrides    string
}

// ConnectionLimits returns the limits of client connections. Where the dynamic settings of the broker and of the cluster
// together admit no host, those of the file hold: no client could connect to change them again.
func (b *Broker) ConnectionLimits() ConnectionLimits {
	limits := connectionLimits(b.current.Load())
	if limits.check() != nil {
		return connectionLimits(b.resolve(nil, nil))
	}
	return limits
}

func connectionLimits(sn *snapshot) ConnectionLimits {
	return ConnectionLimits{int(sn.values["max.connections"].n), int(sn.values[perIPLimit].n), sn.values[perIPOverrides].text}
}

// OfHosts returns the names and addresses that have a limit of their own instead of PerIP.
func (l ConnectionLimits) OfHosts() map[string]int {
	hosts, _ := parseHostLimits(l.overrides) // the value has been checked before
	return hosts
}

// check refuses limits under which no client could connect.
func (l ConnectionLimits) check() error {
	if l.PerIP == 0 && len(l.OfHosts()) == 0 {
		return invalid(perIPLimit, "%s can be 0 only if %s names the hosts that may connect", perIPLimit, perIPOverrides)
	}
	return nil
}

// checkConnectionsAfter checks the limits that this broker would have after a change of its dynamic settings.
func (b *Broker) checkConnectionsAfter(c Change) error {
	dynamic := b.dynamic()
	for _, name := range c.Delete {
		delete(dynamic, name)
	}
	maps.Copy(dynamic, c.Set)
	return connectionLimits(b.resolve(nil, dynamic)).check()
}

func hostLimitsRule() Rule {
	return Rule{Text: "host:count,...", check: func(v value) error {
		_, err := parseHostLimits(v.text)
		return err
	}}
}

// parseHostLimits reads pairs of host and count. The last colon divides them, so that IPv6 addresses need no brackets.
func parseHostLimits(text string) (map[string]int, error) {
	hosts := map[string]int{}
	for _, pair := range splitList(text) {
		colon := strings.LastIndexByte(pair, ':')
		host := strings.Trim(pair[:max(colon, 0)], "[] \t")
		count, err := strconv.ParseInt(strings.TrimSpace(pair[colon+1:]), 10, 32)
		if host == "" || err != nil || count < 0 {
			return nil, fmt.Errorf("write host:count instead of %s", shown(pair))
		}
		hosts[host] = int(count)
	}
	return hosts, nil
}
