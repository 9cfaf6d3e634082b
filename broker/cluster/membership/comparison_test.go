package membership

import (
	"testing"

	"millrace/broker/cluster/compare"
	"millrace/raft/transport"
)

func TestStartingBrokerDoesNotPassForAnEarlierRelease(t *testing.T) {
	for starts, want := range map[bool]int64{true: 7, false: -1} {
		serves := false
		resp, err := askAnyRelease(func() (compare.Response, error) {
			if !serves {
				return compare.Response{}, transport.ErrNoMethod
			}
			return compare.Response{BrokerEpoch: 7}, nil
		}, func() (compare.Response, error) {
			serves = starts
			return compare.OfEarlierRelease(nil, nil), nil
		})
		if err != nil || resp.BrokerEpoch != want {
			t.Errorf("the broker starts: %t; the response has the broker epoch %d (%v), want %d", starts, resp.BrokerEpoch, err, want)
		}
	}
}
