package segments

import (
	"testing"

	"millrace/internal/testkit/must"
)

// A read of thousands of partitions has a file of each. If only the next opening closed them, it might find no descriptor.
func TestFilesBeyondTheLimitAreClosedByTheirReaders(t *testing.T) {
	r := newRig(t, 10, func(o *Options) { o.OpenFilesMax = 2 })
	var open []*Reader
	for i, l := range r.lists {
		r.append(i, Batch{Bytes: r.next(i, 8<<10)})
		open = append(open, must.Get(l.Active().Open()))
	}
	for _, reader := range open {
		reader.Close()
	}
	if n := len(r.store.files.files); n != 2 {
		t.Errorf("%d files are open without a reader, want 2", n)
	}
}
