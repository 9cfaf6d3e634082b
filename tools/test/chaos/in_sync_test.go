package main

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestOnlyACopyThatGainsGetsMoreTime(t *testing.T) {
	topics := kadm.TopicDetails{"t": {Partitions: kadm.PartitionDetails{0: {Topic: "t", Leader: 1, Replicas: []int32{1, 2, 3, 4}, ISR: []int32{1, 2}}}}}
	dirs := kadm.DescribedAllLogDirs{}
	for node, size := range map[int32]int64{1: 1000, 2: 900, 3: 400} {
		dirs[node] = kadm.DescribedLogDirs{"d": {Topics: kadm.DescribedLogDirTopics{"t": {0: {Size: size}}}}}
	}
	if missing := missingBytes(topics, dirs); missing != 600+1000 {
		t.Errorf("%d bytes are missing", missing)
	}
	now := time.Now()
	for c, want := range map[copying]bool{
		{1000, 800, now}: true, {1000, 950, now}: false, {1000, 1200, now}: false, {0, 0, now}: false, {1000, 800, now.Add(-time.Minute)}: false,
	} {
		if c.gains() != want {
			t.Errorf("%+v gains: %t", c, !want)
		}
	}
}
