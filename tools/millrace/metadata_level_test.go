package main

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// versionsAt is the ApiVersions response of a broker with the APIs of Kafka 2.8, at a metadata level.
func versionsAt(level, highest int16) *kmsg.ApiVersionsResponse {
	resp := kmsg.NewPtrApiVersionsResponse()
	kversion.V2_8_0().EachMaxKeyVersion(func(key, version int16) {
		resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: version})
	})
	resp.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{{Name: "metadata.level", MinVersion: 1, MaxVersion: highest}}
	resp.FinalizedFeatures = []kmsg.ApiVersionsResponseFinalizedFeature{{Name: "metadata.level", MinVersionLevel: level, MaxVersionLevel: level}}
	return resp
}

func TestMissingAPIsNameFinalize(t *testing.T) {
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "a"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.ControlKey(int16(kmsg.ApiVersions), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := versionsAt(3, 8)
		resp.Version = req.GetVersion()
		return resp, nil, true
	})
	s := shell{t, c.ListenAddrs()[0]}
	for _, args := range []string{"txn list", "txn describe x", "txn abort x", "consume a --share q"} {
		if _, _, err := s.try("", strings.Fields(args)...); err == nil || !strings.HasSuffix(err.Error(), "run: millrace cluster finalize") {
			t.Errorf("%s: %v", args, err)
		}
	}
}
