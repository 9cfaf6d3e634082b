package wire

// The supported versions of Fetch.
const (
	FetchMin = 4
	FetchMax = 18
)

// FetchFlexible reports whether a version of Fetch has compact encodings and tagged fields.
func FetchFlexible(version int16) bool { return version >= 12 }

// FetchHeader has the fields of a Fetch request before its topics.
type FetchHeader struct {
	MaxWaitMillis int32
	MinBytes      int32
	MaxBytes      int32
	Isolation     int8
	SessionID     int32
	SessionEpoch  int32
}

// FetchPartition is one partition of a Fetch request. Topic refers to the frame.
type FetchPartition struct {
	Topic            []byte   // up to version 12
	TopicID          [16]byte // from version 13
	Partition        int32
	LeaderEpoch      int32 // -1 if the client does not know it
	FetchOffset      int64
	LastFetchedEpoch int32 // -1 if there is none
	LogStartOffset   int64 // log start offset of a follower; -1 from consumers
	MaxBytes         int32
}

// FetchReader reads a Fetch request. Next returns the partitions, and NextForgotten those to remove from the session.
type FetchReader struct {
	r        Reader
	version  int16
	flexible bool
	topics   int
	parts    int
	topic    []byte
	topicID  [16]byte
	rack     []byte
	replica  int32
	stage    int8 // 0 partitions, 1 forgotten, 2 done
}

// Reset begins to read the body of a request, and returns its header fields.
func (f *FetchReader) Reset(body []byte, version int16) (FetchHeader, error) {
	*f = FetchReader{r: NewReader(body), version: version, flexible: FetchFlexible(version), replica: -1}
	h := FetchHeader{SessionEpoch: -1}
	if version <= 14 {
		f.replica = f.r.Int32()
	}
	h.MaxWaitMillis = f.r.Int32()
	h.MinBytes = f.r.Int32()
	h.MaxBytes = f.r.Int32()
	h.Isolation = f.r.Int8()
	if version >= 7 {
		h.SessionID = f.r.Int32()
		h.SessionEpoch = f.r.Int32()
	}
	f.topics = f.r.Count(f.flexible, 5)
	return h, f.r.Err()
}

// Next reads the next partition. It returns false after the last one.
func (f *FetchReader) Next(out *FetchPartition) bool {
	if !f.nextTopic(0) {
		return false
	}
	*out = FetchPartition{Topic: f.topic, TopicID: f.topicID, Partition: f.r.Int32(), LeaderEpoch: -1, LastFetchedEpoch: -1, LogStartOffset: -1}
	if f.version >= 9 {
		out.LeaderEpoch = f.r.Int32()
	}
	out.FetchOffset = f.r.Int64()
	if f.version >= 12 {
		out.LastFetchedEpoch = f.r.Int32()
	}
	if f.version >= 5 {
		out.LogStartOffset = f.r.Int64()
	}
	out.MaxBytes = f.r.Int32()
	f.r.Tags(f.flexible, nil)
	f.endPart()
	return !f.r.bad
}

// NextForgotten reads the next partition to remove from the session. It returns false after the last one. It must be
// called after Next has returned false.
func (f *FetchReader) NextForgotten(out *FetchPartition) bool {
	if !f.nextTopic(1) {
		return false
	}
	*out = FetchPartition{Topic: f.topic, TopicID: f.topicID, Partition: f.r.Int32()}
	f.endPart()
	return !f.r.bad
}

// nextTopic moves f to the next partition of a stage. It returns false, with f at the beginning of the next stage, if
// there is none.
func (f *FetchReader) nextTopic(stage int8) bool {
	for f.parts == 0 {
		if f.r.bad || f.stage != stage {
			return false
		}
		if f.topics == 0 {
			f.stage++
			if f.stage == 1 && f.version >= 7 {
				f.topics = f.r.Count(f.flexible, 5)
			}
			if f.stage == 2 {
				if f.version >= 11 {
					f.rack, _ = f.r.String(f.flexible)
				}
				f.r.Tags(f.flexible, f.tag)
			}
			return false
		}
		f.topics--
		if f.version >= 13 {
			f.topicID = f.r.UUID()
		} else {
			f.topic, _ = f.r.String(f.flexible)
		}
		f.parts = f.r.Count(f.flexible, 4)
		if f.parts == 0 {
			f.r.Tags(f.flexible, nil)
		}
	}
	return f.stage == stage && !f.r.bad
}

func (f *FetchReader) endPart() {
	f.parts--
	if f.parts == 0 {
		f.r.Tags(f.flexible, nil)
	}
}

// tag reads the tagged field with the replica id, which exists from version 15 on.
func (f *FetchReader) tag(tag uint32, body []byte) {
	const replicaState = 1
	if tag == replicaState && f.version >= 15 {
		r := NewReader(body)
		f.replica = r.Int32()
	}
}

// ReplicaID returns the broker id of a follower, -1 for a consumer. It is valid when NextForgotten has returned false.
func (f *FetchReader) ReplicaID() int32 { return f.replica }

// Rack returns the client's rack (KIP-392), empty if there is none. It is valid when NextForgotten has returned false,
// and refers to the frame.
func (f *FetchReader) Rack() []byte { return f.rack }

// Err returns ErrMalformed if the request is malformed.
func (f *FetchReader) Err() error { return f.r.Err() }

// FetchResult is the answer for one partition, without its records.
type FetchResult struct {
	Partition        int32
	ErrorCode        int16
	HighWatermark    int64
	LastStableOffset int64
	LogStartOffset   int64
	Aborted          []AbortedTxn
	RecordBytes      int
	LeaderID         int32 // KIP-951, from version 16 on, with error 6 or 74 only; -1 if unknown
	LeaderEpoch      int32
	PreferredReplica int32 // broker that the client should read from (KIP-392), from version 11 on; -1 means this one
}

// AbortedTxn is an aborted transaction, whose records a read_committed consumer must skip.
type AbortedTxn struct {
	ProducerID  int64
	FirstOffset int64
}

// AppendFetchStart appends the fields of a response before its topics.
func AppendFetchStart(b []byte, version int16, throttleMillis int32, errorCode int16, sessionID int32, topics int) []byte {
	b = AppendInt32(b, throttleMillis)
	if version >= 7 {
		b = AppendInt16(b, errorCode)
		b = AppendInt32(b, sessionID)
	}
	return AppendCount(b, FetchFlexible(version), topics)
}

// AppendFetchTopic appends the fields of a topic before its partitions.
func AppendFetchTopic(b []byte, version int16, name string, id [16]byte, partitions int) []byte {
	if version >= 13 {
		b = append(b, id[:]...)
	} else {
		b = AppendString(b, FetchFlexible(version), name)
	}
	return AppendCount(b, FetchFlexible(version), partitions)
}

// AppendFetchResult appends one partition up to the length of its records. The caller appends the records, then
// AppendFetchResultEnd.
func AppendFetchResult(b []byte, version int16, isolation int8, p *FetchResult) []byte {
	flexible := FetchFlexible(version)
	b = AppendInt32(b, p.Partition)
	b = AppendInt16(b, p.ErrorCode)
	b = AppendInt64(b, p.HighWatermark)
	b = AppendInt64(b, p.LastStableOffset)
	if version >= 5 {
		b = AppendInt64(b, p.LogStartOffset)
	}
	if isolation == 0 {
		b = AppendCount(b, flexible, -1) // null for read_uncommitted, as in Kafka
	} else {
		b = AppendCount(b, flexible, len(p.Aborted))
		for _, a := range p.Aborted {
			b = AppendInt64(b, a.ProducerID)
			b = AppendInt64(b, a.FirstOffset)
			b = AppendNoTags(b, flexible)
		}
	}
	if version >= 11 {
		b = AppendInt32(b, p.PreferredReplica)
	}
	// Never null, because some clients treat null records as a protocol error.
	return AppendCount(b, flexible, p.RecordBytes)
}

// AppendFetchResultEnd appends the end of a partition, after its records.
func AppendFetchResultEnd(b []byte, version int16, p *FetchResult) []byte {
	if version >= 16 && (p.ErrorCode == 6 || p.ErrorCode == 74) && p.LeaderID >= 0 {
		b = append(b, 1, 1, 9) // one tag, number 1 (CurrentLeader), nine bytes
		b = AppendInt32(b, p.LeaderID)
		b = AppendInt32(b, p.LeaderEpoch)
		return append(b, 0)
	}
	return AppendNoTags(b, FetchFlexible(version))
}

// AppendFetchEnd appends the end of a response. nodes has the addresses of the leaders in it (from version 16 on).
func AppendFetchEnd(b []byte, version int16, nodes []NodeEndpoint) []byte {
	if version >= 16 && len(nodes) > 0 {
		return appendNodes(b, nodes)
	}
	return AppendNoTags(b, FetchFlexible(version))
}
