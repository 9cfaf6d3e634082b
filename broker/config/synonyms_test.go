package config

import (
	"strings"
	"testing"

	"millrace/internal/testkit/must"
)

func TestAChangeThatASynonymHidesIsRefused(t *testing.T) {
	tried := 0
	for _, s := range allBroker {
		if s.Update == ReadOnly || !HasSynonyms(s.Name) {
			continue
		}
		ops, after, wins := []Alteration{{s.Name, OpSet, str("5")}}, pairs(s.Name+"=5"), true
		for _, other := range s.Synonyms {
			wins = wins && other.Name != s.Name
			value, plain, filed := pairs(other.Name+"=7"), mustNew(t, nil), mustNew(t, pairs(other.Name+"=7"))
			both := pairs(other.Name + "=7 " + s.Name + "=5")
			for where, err := range map[string]error{
				"the file, for all":    PrecedenceOn(filed).CheckClusterEffect(ops, nil, after, nil),
				"the file, for one":    PrecedenceOn(filed).CheckBrokerEffect(ops, filed.NodeID(), nil, after, nil),
				"the cluster, for all": PrecedenceOn(plain).CheckClusterEffect(ops, value, both, nil),
				"the cluster, for one": PrecedenceOn(plain).CheckBrokerEffect(ops, 1, nil, after, value),
				"one broker, for all":  PrecedenceOn(plain).CheckClusterEffect(ops, nil, after, map[int32]map[string]string{2: value}),
				"one broker, for it":   PrecedenceOn(plain).CheckBrokerEffect(ops, 2, value, both, nil),
			} {
				if tried++; (err != nil) != wins || wins && !strings.Contains(err.Error(), "because "+other.Name+"=7") {
					t.Errorf("%s beside %s in %s: %v", s.Name, other.Name, where, err)
				}
			}
			if err := PrecedenceOn(filed).CheckBrokerEffect(ops, 2, nil, after, nil); err != nil {
				t.Errorf("the file of another broker counts: %v", err)
			}
		}
	}
	if tried == 0 {
		t.Error("no setting has synonyms")
	}
}

func TestARemovalUnderTheWrongNameIsRefused(t *testing.T) {
	const ms, hours = "log.retention.ms", "log.retention.hours"
	b := mustNew(t, nil)
	for _, c := range []struct {
		stored  string
		ops     []Alteration
		refused bool
	}{
		{ms + "=5", []Alteration{{hours, OpDelete, nil}}, true},
		{hours + "=5", []Alteration{{ms, OpDelete, nil}}, true},
		{"", []Alteration{{hours, OpDelete, nil}}, false},
		{ms + "=5 " + hours + "=5", []Alteration{{hours, OpDelete, nil}}, false},
		{ms + "=5", []Alteration{{hours, OpDelete, nil}, {ms, OpDelete, nil}}, false},
		{ms + "=5", []Alteration{{hours, OpSet, str("1")}, {ms, OpDelete, nil}}, false},
		{"", []Alteration{{hours, OpDelete, nil}, {ms, OpSet, str("1")}}, false},
	} {
		change := must.Get(b.AlterBroker(pairs(c.stored), nil, c.ops))
		if err := PrecedenceOn(b).CheckClusterEffect(c.ops, pairs(c.stored), change.Values, nil); (err != nil) != c.refused {
			t.Errorf("%v with %s: %v", c.ops, c.stored, err)
		}
	}
}

func TestAppendAndSubtractStartFromTheInheritedValue(t *testing.T) {
	const policy = "log.cleanup.policy"
	b := mustNew(t, pairs("node.id=7"))
	b.SetDynamic(dynamic{own: pairs(policy + "=compact")})
	for _, c := range []struct {
		inherited     string
		op            Op
		operand, want string
	}{{"", OpAppend, "delete", "delete"}, {"", OpSubtract, "compact", "delete"}, {policy + "=compact,delete", OpSubtract, "compact", "delete"}} {
		if got := must.Get(b.AlterBroker(nil, pairs(c.inherited), []Alteration{{policy, c.op, &c.operand}})).Set[policy]; got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestTheWayBackNamesTheStrongestUnitOfRetention(t *testing.T) {
	for given, want := range map[string]string{
		"log.retention.hours=2": "log.retention.ms=7200000", "log.retention.minutes=-1": "log.retention.ms=-1", "log.roll.hours=2": "log.roll.hours=2",
	} {
		name, text, _ := strings.Cut(given, "=")
		if got := StrongestRetention(name, text); got != want {
			t.Errorf("%s: %s, want %s", given, got, want)
		}
	}
}
