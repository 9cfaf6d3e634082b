package broker

import (
	"context"
	"path/filepath"

	"millrace/broker/errcode"
	"millrace/broker/replica"
	"millrace/broker/request"
	"millrace/engine/disk"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// logDir returns the data directory's absolute path, for answers.
func (b *Broker) logDir() string {
	if abs, err := filepath.Abs(b.opts.DataDir); err == nil {
		return abs
	}
	return b.opts.DataDir
}

// DescribeLogDirs, versions 1-5 (3: top-level error; 4: space of the volume; 5: cordoned directories, never used here). A
// broker has one data directory. Sizes include records that are not in segments yet.
func (b *Broker) describeLogDirs(_ context.Context, _ *request.Context, req *kmsg.DescribeLogDirsRequest) *kmsg.DescribeLogDirsResponse {
	resp := kmsg.NewPtrDescribeLogDirsResponse()
	dir := kmsg.NewDescribeLogDirsResponseDir()
	dir.Dir = b.logDir()
	if free, total, err := disk.OS().Statfs(b.opts.DataDir); err == nil {
		dir.TotalBytes, dir.UsableBytes = total, free
	} else {
		dir.ErrorCode = errcode.KafkaStorageError
	}
	add := func(t *replica.Topic, want func(int32) bool) {
		r := kmsg.NewDescribeLogDirsResponseDirTopic()
		r.Topic = t.Name
		for _, p := range t.Partitions() {
			if p == nil || !want(p.Index) {
				continue
			}
			rp := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
			rp.Partition, rp.Size = p.Index, p.Log().SizeBytes()
			rp.OffsetLag = p.MissingRecords()
			r.Partitions = append(r.Partitions, rp)
		}
		if len(r.Partitions) > 0 {
			dir.Topics = append(dir.Topics, r)
		}
	}
	if req.Topics == nil {
		for _, t := range b.partitions.Topics() {
			add(t, func(int32) bool { return true })
		}
	}
	topics, wanted := request.Seen[string]{}, request.Seen[request.Partition]{}
	for _, q := range req.Topics {
		for _, index := range q.Partitions {
			wanted.Add(request.Partition{Topic: q.Topic, Index: index})
		}
	}
	for _, q := range req.Topics {
		if t := b.partitions.Topic(q.Topic); t != nil && topics.Add(q.Topic) {
			add(t, func(index int32) bool { return wanted.Has(request.Partition{Topic: q.Topic, Index: index}) })
		}
	}
	resp.Dirs = append(resp.Dirs, dir)
	return resp
}
