package main

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestErrorsOfAPollNameAPartitionOnlyIfTheyHaveOne(t *testing.T) {
	fetches := append(kgo.NewErrFetch(errors.New("cannot join")), kgo.Fetch{Topics: []kgo.FetchTopic{
		{Topic: "t", Partitions: []kgo.FetchPartition{{Partition: 2, Err: errors.New("cannot read")}, {Partition: 3, Err: context.Canceled}}},
	}})
	if err := fetchErrors(fetches); err == nil || err.Error() != "cannot join\nt:2: cannot read" {
		t.Errorf("got %v", err)
	}
}
