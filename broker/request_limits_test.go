package broker_test

import (
	"encoding/binary"
	"errors"
	"os"
	"testing"

	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Ten bytes can announce four billion tags, and a megabyte a million topics.
func TestAnnouncedCountsCostNothing(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	p, c := honest(t, b)
	tags := append([]byte{2, 'a', 2, 'b'}, 0xff, 0xff, 0xff, 0xff, 0x0f)
	topics := append(binary.AppendUvarint(nil, 20<<20), make([]byte, 20<<20)...)
	for _, attack := range []struct {
		key, version int16
		body         []byte
	}{{18, 3, tags}, {3, 9, topics}} {
		a := testcluster.Dial(t, b)
		_, _ = a.Write(testcluster.RawRequest(attack.key, attack.version, append([]byte{0}, attack.body...)...))
		roundTrips(t, p, c, 3)
		if _, _, err := a.Receive(testcluster.ClientPatience); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s: the connection is not closed: %v", kmsg.NameForKey(attack.key), err)
		}
	}
}
