package adminapi_test

import (
	"slices"
	"strings"
	"testing"

	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Tools for Kafka ask for eligible leader replicas before they use them.
func TestEligibleLeaderReplicasAreAFeatureThatIsOn(t *testing.T) {
	a := testcluster.NewCaller(t)
	for level, want := range map[int16]int16{1: 0, 0: errcode.InvalidUpdateVersion, 2: errcode.InvalidUpdateVersion} {
		u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
		u.Feature, u.MaxVersionLevel, u.UpgradeType = testcluster.ELRFeature, level, 1
		req := kmsg.NewPtrUpdateFeaturesRequest()
		req.Version, req.TimeoutMillis, req.FeatureUpdates = 2, 10_000, []kmsg.UpdateFeaturesRequestFeatureUpdate{u}
		if got := a.Call(req).(*kmsg.UpdateFeaturesResponse).ErrorCode; got != want {
			t.Errorf("version %d: error code %d, want %d", level, got, want)
		}
	}
	for _, want := range []int16{0, 1} {
		code := updateFeature(a, testcluster.ELRFeature, want, 2)
		if got, _ := finalizedFeature(a, testcluster.ELRFeature); code != 0 || got != want || a.Broker.Meta.Image().ELRVersion() != want {
			t.Errorf("version %d: error code %d, and clients see %d", want, code, got)
		}
	}
}

// updateFeature returns the error code of a request for one feature.
func updateFeature(a *testcluster.Caller, name string, version int16, upgradeType int8) int16 {
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.Version, req.TimeoutMillis = 2, 10_000
	req.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: name, MaxVersionLevel: version, UpgradeType: upgradeType}}
	return a.Call(req).(*kmsg.UpdateFeaturesResponse).ErrorCode
}

// finalizedFeature returns the version of a feature that clients see, and its epoch.
func finalizedFeature(a *testcluster.Caller, name string) (version int16, epoch int64) {
	resp := a.Call(testcluster.VersionsRequest(4, "kgo")).(*kmsg.ApiVersionsResponse)
	for _, f := range resp.FinalizedFeatures {
		if f.Name == name {
			version = f.MaxVersionLevel
		}
	}
	return version, resp.FinalizedFeaturesEpoch
}

func TestTransactionVersionFallsAndRises(t *testing.T) {
	const upgrade = 1
	a := testcluster.NewCaller(t)
	for _, step := range []struct {
		version     int16
		upgradeType int8
		code, after int16
	}{
		{1, upgrade, errcode.InvalidUpdateVersion, 2},
		{3, upgrade, errcode.InvalidUpdateVersion, 2},
		{-1, testcluster.SafeDowngrade, errcode.InvalidUpdateVersion, 2},
		{1, testcluster.SafeDowngrade, errcode.None, 1},
		{0, testcluster.UnsafeDowngrade, errcode.None, 0},
		{2, upgrade, errcode.None, 2},
		{2, upgrade, errcode.None, 2},
	} {
		before, oldEpoch := finalizedFeature(a, testcluster.TransactionFeature)
		code := updateFeature(a, testcluster.TransactionFeature, step.version, step.upgradeType)
		after, epoch := finalizedFeature(a, testcluster.TransactionFeature)
		if code != step.code || after != step.after || after != before && epoch <= oldEpoch {
			t.Errorf("%+v: error %d, version %d, epoch %d after %d", step, code, after, epoch, oldEpoch)
		}
	}
}

// franz-go raises its epoch with each transaction only if the cluster has transaction.version 2.
func TestProducersFollowTheTransactionVersionAfterARestart(t *testing.T) {
	dir := t.TempDir()
	b, stop := testcluster.StartBroker(t, dir)
	raises := func(value string) bool {
		c := testcluster.TransactionalClient(t, b, "tx")
		_, before, _ := c.ProducerID(testcluster.Context(t))
		testcluster.WriteTransaction(t, c, "t", value, true)
		testcluster.WriteTransaction(t, c, "t", "aborted", false)
		_, after, err := c.ProducerID(testcluster.Context(t))
		if err != nil {
			t.Fatal(err)
		}
		return after > before
	}
	if !raises("newer") {
		t.Error("a new cluster has the older protocol")
	}
	if code := updateFeature(testcluster.CallerOf(t, b), testcluster.TransactionFeature, 1, testcluster.SafeDowngrade); code != errcode.None {
		t.Fatalf("error %d", code)
	}
	stop()
	b, _ = testcluster.StartBroker(t, dir)
	if raises("older") {
		t.Error("the producer uses the newer protocol at version 1")
	}
	if got := strings.Join(testcluster.ReadCommitted(t, b, "t", 2), ", "); got != "newer, older" {
		t.Errorf("read %q", got)
	}
}

// Scripts that upgrade a Kafka cluster name every feature.
func TestFeaturesOfGroupsAcceptTheVersionThatTheyHave(t *testing.T) {
	a := testcluster.NewCaller(t)
	for _, name := range []string{testcluster.GroupFeature, testcluster.ShareFeature, testcluster.StreamsFeature} {
		if same, off := updateFeature(a, name, 1, 1), updateFeature(a, name, 0, testcluster.SafeDowngrade); same != errcode.None || off != errcode.InvalidUpdateVersion {
			t.Errorf("%s: error %d for version 1, %d for version 0", name, same, off)
		}
	}
}

// Kafka ends the message for an unknown feature in the same way, and tools look for that.
func TestUnknownFeatureIsNotSupported(t *testing.T) {
	t.Parallel()
	u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
	u.Feature, u.MaxVersionLevel, u.UpgradeType = "foo.bar.feature", 1, 1
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.Version, req.TimeoutMillis, req.FeatureUpdates = 2, 10_000, []kmsg.UpdateFeaturesRequestFeatureUpdate{u}
	resp := testcluster.NewCaller(t).Call(req).(*kmsg.UpdateFeaturesResponse)
	if resp.ErrorCode != errcode.InvalidUpdateVersion || resp.ErrorMessage == nil || !strings.HasSuffix(*resp.ErrorMessage, "does not support this feature.") {
		t.Errorf("error %d, %v", resp.ErrorCode, resp.ErrorMessage)
	}
}

// Java clients of Kafka 3 fail for good when a supported feature begins with version 0.
func TestOldClientsSeeNoFeatureThatMayBeOff(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Dial(t, b)
	for version, want := range map[int16]bool{3: false, 4: true} {
		resp := c.MustSend(testcluster.VersionsRequest(version, "apache-kafka-java")).(*kmsg.ApiVersionsResponse)
		optional := slices.ContainsFunc(resp.SupportedFeatures, func(f kmsg.ApiVersionsResponseSupportedFeature) bool { return f.MinVersion == 0 })
		finalized := slices.ContainsFunc(resp.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool { return f.Name == testcluster.TransactionFeature })
		if optional != want || !finalized {
			t.Errorf("version %d: supported %+v, finalized %+v", version, resp.SupportedFeatures, resp.FinalizedFeatures)
		}
	}
}

// Kafbat UI chooses its screens by metadata.version, and kafka-features.sh upgrade --release-version names every feature.
func TestClusterHasTheFeaturesOfKafkaRelease43(t *testing.T) {
	a := testcluster.NewCaller(t)
	for name, want := range map[string]int16{
		"metadata.version": 30, "kraft.version": 1, testcluster.TransactionFeature: 2, testcluster.GroupFeature: 1, testcluster.ELRFeature: 1, testcluster.ShareFeature: 2, testcluster.StreamsFeature: 1,
	} {
		if have, _ := finalizedFeature(a, name); have != want {
			t.Errorf("%s is %d, want %d", name, have, want)
		}
		if code := updateFeature(a, name, want, 1); code != errcode.None {
			t.Errorf("%s: error code %d", name, code)
		}
	}
	if code := updateFeature(a, "metadata.version", 29, testcluster.UnsafeDowngrade); code != errcode.InvalidUpdateVersion {
		t.Errorf("a downgrade: error code %d", code)
	}
}

func TestRefusedUpdateHasATopLevelErrorInEveryVersion(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	for version := range int16(3) {
		req := kmsg.NewPtrUpdateFeaturesRequest()
		req.Version, req.FeatureUpdates = version, []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: "unknown", MaxVersionLevel: 1, UpgradeType: 1}}
		resp := a.Call(req).(*kmsg.UpdateFeaturesResponse)
		if resp.ErrorCode != errcode.InvalidUpdateVersion || version < 2 && resp.Results[0].ErrorCode != resp.ErrorCode {
			t.Errorf("version %d: %+v", version, resp)
		}
	}
}
