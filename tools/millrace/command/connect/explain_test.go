package connect

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestBrokersWordsTakeThePlaceOfTheGeneralOnes(t *testing.T) {
	err := Explain(kerr.InvalidPartitions, "6 partition(s); 3 would not be an increase.")
	if !errors.Is(err, kerr.InvalidPartitions) || err.Error() != "INVALID_PARTITIONS: 6 partition(s); 3 would not be an increase." {
		t.Error(err)
	}
	if err = Explain(kerr.InvalidPartitions, ""); err != kerr.InvalidPartitions { // the same, not only alike
		t.Error(err)
	}
}
