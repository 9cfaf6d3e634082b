package logdirs

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/protocol/errcode"
	"millrace/broker/replica"
	"millrace/broker/request"
	"millrace/engine/dirs"
)

// DescribeLogDirs handles versions 1-5 (3: top-level error; 4: space of the volume; 5: cordoned directories). The answer
// has every path of log.dirs, those that are offline with KAFKA_STORAGE_ERROR (KIP-112). Sizes include records that are
// not in segments yet.
func (h *Handlers) DescribeLogDirs(_ context.Context, _ *request.Context, req *kmsg.DescribeLogDirsRequest) *kmsg.DescribeLogDirsResponse {
	topics := topicsByDir{}
	for _, p := range h.wanted(req) {
		log := p.Log()
		topics.add(h.Dirs.DirOf(log), p, log.SizeBytes(), p.MissingRecords(), false)
		switch to, future := h.Dirs.Future(dirs.KeyOf(log)); {
		case future != nil:
			topics.add(to, p, future.SizeBytes(), max(0, log.AppendedEnd()-future.AppendedEnd()), true)
		case to != nil:
			topics.add(to, p, 0, log.AppendedEnd()-log.LogStartOffset(), true)
		}
	}
	resp := kmsg.NewPtrDescribeLogDirsResponse()
	for _, dir := range h.Dirs.List() {
		status := dir.Status()
		if !status.Listed {
			continue
		}
		r := kmsg.NewDescribeLogDirsResponseDir()
		r.Dir, r.IsCordoned = status.Path, status.Cordoned
		if free, total, err := dir.Space(); err == nil {
			r.TotalBytes, r.UsableBytes, r.Topics = total, free, topics[dir]
		} else {
			r.ErrorCode = errcode.KafkaStorageError
		}
		resp.Dirs = append(resp.Dirs, r)
	}
	return resp
}

// wanted returns the partitions of this broker that a request asks for, each once, and those of a topic together.
func (h *Handlers) wanted(req *kmsg.DescribeLogDirsRequest) (list []*replica.Partition) {
	var topics []*replica.Topic
	if req.Topics == nil {
		topics = h.Partitions.Topics()
	}
	named := map[*replica.Topic]map[int32]bool{}
	for _, q := range req.Topics {
		t := h.Partitions.Topic(q.Topic)
		if t == nil {
			continue
		}
		if named[t] == nil {
			named[t], topics = map[int32]bool{}, append(topics, t)
		}
		for _, index := range q.Partitions {
			named[t][index] = true
		}
	}
	for _, t := range topics {
		for _, p := range t.Partitions() {
			if p != nil && (req.Topics == nil || named[t][p.Index]) {
				list = append(list, p)
			}
		}
	}
	return list
}

type topicsByDir map[*dirs.Dir][]kmsg.DescribeLogDirsResponseDirTopic

func (m topicsByDir) add(dir *dirs.Dir, p *replica.Partition, size, lag int64, future bool) {
	if n := len(m[dir]); n == 0 || m[dir][n-1].Topic != p.Topic {
		t := kmsg.NewDescribeLogDirsResponseDirTopic()
		t.Topic = p.Topic
		m[dir] = append(m[dir], t)
	}
	r := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
	r.Partition, r.Size, r.OffsetLag, r.IsFuture = p.Index, size, lag, future
	t := &m[dir][len(m[dir])-1]
	t.Partitions = append(t.Partitions, r)
}
