package records

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestShareAcknowledgementsAcceptOnlyPrintedRecords(t *testing.T) {
	got := acquired{ranges: []acquiredRange{
		{first: 10, last: 12, records: []*kgo.Record{{Offset: 10}, {Offset: 12}}},
		{first: 20, last: 22, records: []*kgo.Record{{Offset: 20}, {Offset: 21}}, unreadable: true},
	}}
	const gap, accept, release = 0, 1, 2
	batches := got.acknowledgements(3)[0].Partitions[0].AcknowledgementBatches
	if len(batches) != 2 || !slices.Equal(batches[0].AcknowledgeTypes, []int8{accept, gap, accept}) ||
		!slices.Equal(batches[1].AcknowledgeTypes, []int8{accept, release, release}) {
		t.Errorf("got %+v", batches)
	}
}
