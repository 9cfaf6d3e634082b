package wire

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestARequestAboveTheMemoryLimitIsRefusedWithThatLimit(t *testing.T) {
	const topics = 2 << 20
	body := append(AppendCount(nil, true, topics), make([]byte, topics)...)
	err := ShapeOf(int16(kmsg.Metadata), 9).Check(body, true)
	if !errors.Is(err, ErrMalformed) || !strings.Contains(err.Error(), "32 MiB") {
		t.Errorf("error %v", err)
	}
}
