package producer

import (
	"testing"

	"millrace/engine/batch"
)

func TestOnlyPossibleRetriesAreForgottenBatches(t *testing.T) {
	const service, crowd, logAppendTime = 5, 900, 0x08
	s, f := New(), new(Forgotten)
	s.Apply(batch.Header{ProducerID: service, BaseSequence: 70, NumRecords: 1, MaxTimestamp: 100})
	s.Apply(batch.Header{BaseOffset: 1, ProducerID: crowd, NumRecords: 1, MaxTimestamp: 200})
	s.Evict(0, f)
	retry := batch.Header{ProducerID: crowd, MaxTimestamp: 200}
	for name, c := range map[string]struct {
		batch.Header
		want bool
	}{
		"a retry of the crowd":               {retry, true},
		"a retry of the service":             {batch.Header{ProducerID: service, BaseSequence: 70, MaxTimestamp: 100}, true},
		"a retry with the broker's time":     {batch.Header{ProducerID: crowd, MaxTimestamp: 300, Attributes: logAppendTime}, true},
		"a newer record":                     {batch.Header{ProducerID: crowd, MaxTimestamp: 201}, false},
		"a newer producer":                   {batch.Header{ProducerID: crowd + 1}, false},
		"the next batch of the service":      {batch.Header{ProducerID: service, BaseSequence: 71}, false},
		"the next batch of the crowd":        {batch.Header{ProducerID: crowd, BaseSequence: 1}, false},
		"a quiet one with the broker's time": {batch.Header{ProducerID: service + 1, BaseSequence: 3, Attributes: logAppendTime}, false},
	} {
		if got := f.MayHave(&c.Header); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}

	// A crowd that goes on does not prolong the bound of the service.
	f.Expire(1000, 600)
	s.Apply(retry)
	s.Evict(0, f)
	f.Expire(1600, 600)
	if f.MayHave(&batch.Header{ProducerID: service, BaseSequence: 70}) || !f.MayHave(&retry) {
		t.Errorf("after the retries of the service: %+v", f)
	}
	if f.Expire(2200, 600); f.Any() {
		t.Errorf("after all retries: %+v", f)
	}
}
