package cluster

import (
	"strings"
	"testing"

	"millrace/broker/tier"
)

func TestAnIncompleteRestoreIsNoSuccess(t *testing.T) {
	topics := []tier.RestoredTopic{{Name: "t", Replicas: 1, FormerReplicas: 1}}
	for want, r := range map[string]tier.Restored{
		"t-1: offsets 20 to 29 are missing": {Topics: topics, Losses: []tier.Loss{{Topic: "t", Partition: 1, Begin: 20, End: 30, Effect: tier.EndsEarly}}},
		"catalogs/a b is damaged":           {Topics: topics, DamagedCatalogs: []string{"catalogs/a\x1bb"}},
		"1:20-29":                           {Topics: []tier.RestoredTopic{{Name: "t", Missing: "1:20-29"}}},
	} {
		var out strings.Builder
		if err := printRestored(&out, &r, false); err != nil || !strings.Contains(out.String(), want) || restoreVerdict(&r, false) == nil {
			t.Errorf("%v\n%s", err, &out)
		}
	}
	whole := tier.Restored{Topics: topics, Remaining: []string{"u"}}
	var out strings.Builder
	if err := printRestored(&out, &whole, false); err != nil || !strings.Contains(out.String(), "later restore: u") || restoreVerdict(&whole, false) != nil {
		t.Errorf("%v\n%s", err, &out)
	}
}
