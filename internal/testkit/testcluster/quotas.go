package testcluster

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// QuotaEntry is what a request wants of an entity: its types and names, "" for the default, and keys with values. Below 0 they are taken away.
func QuotaEntry(parts []string, limits map[string]float64) kmsg.AlterClientQuotasRequestEntry {
	e := kmsg.NewAlterClientQuotasRequestEntry()
	for i := 0; i < len(parts); i += 2 {
		p := kmsg.NewAlterClientQuotasRequestEntryEntity()
		if p.Type = parts[i]; parts[i+1] != "" {
			p.Name = &parts[i+1]
		}
		e.Entity = append(e.Entity, p)
	}
	for key, value := range limits {
		op := kmsg.NewAlterClientQuotasRequestEntryOp()
		op.Key, op.Value, op.Remove = key, value, value < 0
		e.Ops = append(e.Ops, op)
	}
	return e
}

// QuotaComponent is a part of a filter: "user=alice", "user=" for the default and "user" for any.
func QuotaComponent(text string) kmsg.DescribeClientQuotasRequestComponent {
	c := kmsg.NewDescribeClientQuotasRequestComponent()
	kind, name, said := strings.Cut(text, "=")
	c.EntityType, c.MatchType = kind, kmsg.QuotasMatchTypeAny
	switch {
	case said && name == "":
		c.MatchType = kmsg.QuotasMatchTypeDefault
	case said:
		c.MatchType, c.Match = kmsg.QuotasMatchTypeExact, &name
	}
	return c
}

// AlterQuotas sends AlterClientQuotas, and returns the result of each entry.
func AlterQuotas(t testing.TB, c *kgo.Client, entries ...kmsg.AlterClientQuotasRequestEntry) []kmsg.AlterClientQuotasResponseEntry {
	t.Helper()
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Entries = entries
	return Ask(t, c, req).Entries
}

// SetQuota gives an entity a quota.
func SetQuota(t testing.TB, b *Broker, key string, value float64, parts ...string) {
	t.Helper()
	if r := AlterQuotas(t, Client(t, b), QuotaEntry(parts, map[string]float64{key: value}))[0]; r.ErrorCode != 0 {
		t.Fatalf("%v: %s", kerr.ErrorForCode(r.ErrorCode), *r.ErrorMessage)
	}
}
