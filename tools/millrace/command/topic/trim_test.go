package topic

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestTrimNamesThePoliciesThatRefuseIt(t *testing.T) {
	err := explainTrim(kerr.PolicyViolation, "end")
	if !errors.Is(err, kerr.PolicyViolation) || !strings.Contains(err.Error(), "cleanup.policy") || !strings.Contains(err.Error(), "mirror") {
		t.Error(err)
	}
}
