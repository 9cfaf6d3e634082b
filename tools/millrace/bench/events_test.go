package bench

import (
	"bytes"
	"compress/flate"
	"encoding/json"
	"testing"
)

func TestJSONEventsAreJSONAndCompressLikeIt(t *testing.T) {
	const size = 64 << 10
	text := JSONEvents(size)
	events := json.NewDecoder(bytes.NewReader(text))
	for events.InputOffset() < size-1000 {
		var event struct{ ID string }
		if err := events.Decode(&event); err != nil || event.ID == "" {
			t.Fatalf("at byte %d: %+v, %v", events.InputOffset(), event, err)
		}
	}
	var packed bytes.Buffer
	w, _ := flate.NewWriter(&packed, flate.BestSpeed) // the level is valid
	_, _ = w.Write(text)
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	if times := len(text) / packed.Len(); len(text) != size || times < 3 || times > 8 {
		t.Errorf("%d bytes became %d", len(text), packed.Len())
	}
}
