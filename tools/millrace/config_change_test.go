package main

import (
	"testing"

	"millrace/broker"
	"millrace/internal/testkit/testcluster"
)

func TestConfigSetNamesTheSettingThatWins(t *testing.T) {
	t.Parallel()
	f := testcluster.StartThree(t, func(o *broker.Options) {
		if o.NodeID == 3 {
			o.Config = testcluster.SmallConfig(t, "node.id", "3", "log.retention.ms", "10000")
		}
	})
	s := shell{t, f.Broker(1).Addr().String()}
	const inFile = "log.retention.ms=10000 in the configuration file of broker 3 wins"
	for range 5 { // any broker may get the request
		s.says("", "config set broker log.retention.hours=720", "error: ", inFile)
	}
	s.says("", "config set broker:3 log.retention.minutes=720", "error: ", inFile)
	s.says("", "config set broker:2 log.retention.hours=720", "1 setting set")
	s.says("", "config set broker:2 log.roll.ms=1h", "1 setting set")
	f.Agree(1, 2, 3)
	s.says("", "config set broker log.roll.hours=2", "error: ", "log.roll.ms=3600000 among the dynamic settings of broker 2 wins")
	s.says("", "config set broker log.roll.ms=2h", "1 setting set", "no effect on broker 2, whose own log.roll.ms=3600000 wins")
	s.says("", "config unset broker:2 log.roll.hours", "error: ", "log.roll.ms=3600000")
	s.says("", "config set broker log.retention.ms=0", "error: ", "-1 for no limit")
}
