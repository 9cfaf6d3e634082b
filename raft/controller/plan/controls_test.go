//go:build broken

package plan

import (
	"testing"

	"millrace/internal/disabledrules"
)

func TestModelNoticesEveryDisabledRule(t *testing.T) {
	for _, c := range []struct {
		name     string
		rule     *bool
		scenario func(*world)
	}{
		{"RunningMovesIgnored", &disabledrules.RunningMovesIgnored, reliefBetweenNodes},
		{"BalanceThrashes", &disabledrules.BalanceThrashes, waitingBalance},
		{"RatesForgotten", &disabledrules.RatesForgotten, movingRate},
		{"MovesIgnoreRacks", &disabledrules.MovesIgnoreRacks, randomDays(1, 1)},
		{"TopicsNotSpread", &disabledrules.TopicsNotSpread, spreadTopics},
		{"AbsenceNotSummed", &disabledrules.AbsenceNotSummed, crashLoop},
		{"RepairStorm", &disabledrules.RepairStorm, storm},
		{"BalanceWhileDegraded", &disabledrules.BalanceWhileDegraded, waitingBalance},
		{"TargetMayFill", &disabledrules.TargetMayFill, noFourthNode},
		{"LeaderlessMoved", &disabledrules.LeaderlessMoved, lostPartitions},
		{"CancelInSync", &disabledrules.CancelInSync, halfDoneMove},
		{"StuckMovesStay", &disabledrules.StuckMovesStay, stuckMoves},
		{"RepairWaitsForBalance", &disabledrules.RepairWaitsForBalance, repairBeforeBalance},
		{"MovesUnlimited", &disabledrules.MovesUnlimited, deadNode},
		{"LimitIgnoresProducers", &disabledrules.LimitIgnoresProducers, deadNode},
		{"SilentNodeIsTarget", &disabledrules.SilentNodeIsTarget, slowNodes},
		{"MovesWithoutEpoch", &disabledrules.MovesWithoutEpoch, deadNode},
		{"ObstaclesUnnamed", &disabledrules.ObstaclesUnnamed, noFourthNode},
		{"DeadBytesCountAsUsed", &disabledrules.DeadBytesCountAsUsed, reliefBetweenNodes},
		{"UploadedCountsAsUsed", &disabledrules.UploadedCountsAsUsed, cachingDisk},
		{"WavesUnlimited", &disabledrules.WavesUnlimited, dailyWaves},
		{"PauseLooksStuck", &disabledrules.PauseLooksStuck, pausedMove},
		{"ProgressByLowestLag", &disabledrules.ProgressByLowestLag, tieredRepair},
		{"ProgressByLowestLag after a pause", &disabledrules.ProgressByLowestLag, writtenInPause},
		{"FileSystemCountedTwice", &disabledrules.FileSystemCountedTwice, sharedFileSystem},
		{"RetriesUnlimited", &disabledrules.RetriesUnlimited, failingTwice},
		{"RacksStayLost", &disabledrules.RacksStayLost, lostRack},
		{"MovesOutliveReason", &disabledrules.MovesOutliveReason, endingReason("target in maintenance")},
		{"RepairOwnsReassignment", &disabledrules.RepairOwnsReassignment, raisedFactor},
		{"StalledReplicasStay", &disabledrules.StalledReplicasStay, stalledReplica},
	} {
		t.Run(c.name, func(t *testing.T) {
			disabledrules.Disable(t, c.rule)
			broken := play(c.scenario)
			if broken == "" {
				t.Fatal("the model has not noticed")
			}
			t.Logf("%.200s", broken)
		})
	}
}
