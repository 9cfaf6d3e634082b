package check

import (
	"bytes"
	"encoding/binary"
	"testing"

	"millrace/broker/protocol/errcode"
	"millrace/broker/replica"
	"millrace/engine/batch"
	"millrace/internal/testkit/must"
)

// checked returns the result for a batch of one tombstone whose attributes have further bits.
func checked(codec batch.Codec, bits uint16, topic replica.Settings) (b Batch) {
	raw := built(codec, 1, arrival, nil)
	binary.BigEndian.PutUint16(raw[batch.ChecksumFrom:], uint16(codec)|bits)
	batch.SetMaxTimestamp(raw, arrival)
	topic.MaxMessageBytes = 1 << 20
	b.begin(0, raw, &topic)
	b.checkFully(&Sender{Version: zstdSince, ArrivalMillis: arrival})
	return b
}

func TestAProducerCannotSetTheAttributesOfABroker(t *testing.T) {
	const appendTime, control, deleteHorizon, undefined = 0x08, 0x20, 0x40, 0xff80
	for name, topic := range map[string]replica.Settings{
		"plain": {}, "trusted": {TrustCompressed: true}, "recompressed": {Codec: new(batch.Gzip)}, "with append time": {LogAppendTime: true},
	} {
		for _, codec := range []batch.Codec{batch.None, batch.Zstd} {
			want := checked(codec, 0, topic)
			for _, bits := range []uint16{deleteHorizon, undefined, deleteHorizon | appendTime, control} {
				got := checked(codec, bits, topic)
				switch {
				case bits == control, bits&appendTime != 0 && topic.LogAppendTime:
					if got.Code == errcode.None {
						t.Errorf("a %s topic accepts the attributes %#x", name, bits)
					}
				case got.Code != errcode.None || !bytes.Equal(got.Bytes, want.Bytes) || got.Header != must.Get(batch.Validate(want.Bytes)):
					t.Errorf("a %s topic makes %+v of the attributes %#x, with error %d; want %+v", name, got.Header, bits, got.Code, want.Header)
				}
			}
		}
	}
}
