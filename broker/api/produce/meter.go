package produce

import (
	"encoding/binary"

	"millrace/broker/protocol/errcode"
	"millrace/engine/batch"
)

// sentBatch is what a request had for one partition. It outlasts the frame.
type sentBatch struct{ bytes, records int32 }

// sentOf describes the records of a partition, which have not been checked. What is malformed counts as one record.
func sentOf(records []byte) sentBatch {
	s := sentBatch{bytes: int32(len(records)), records: 1}
	if len(records) >= batch.HeaderSize {
		s.records = max(int32(binary.BigEndian.Uint32(records[batch.HeaderSize-4:])), 1) // the count ends the header
	}
	return s
}

// book passes the results of a finished request to the client's meter.
func (p *produceRequest) book() {
	watched, at := p.meter.Watched(), -1
	for i := range p.results {
		code := p.results[i].ErrorCode
		if code == errcode.None && !watched {
			continue
		}
		for at+1 < len(p.topics) && p.topics[at+1].first <= i {
			at++
		}
		if p.meter.Produced(p.topics[at].name, int(p.sent[i].bytes)); code != errcode.None {
			p.meter.Refused(p.topics[at].name, code, int(p.sent[i].records))
		}
	}
}
