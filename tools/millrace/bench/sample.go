package bench

import (
	"cmp"
	"fmt"
	"io"
	"os"

	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/tools/millrace/bench/internal/sample"
)

// Sample has the batches that a run replays. Several runs may use it.
type Sample struct {
	Partitions int32 // of the topic that it was read from; 0 if it is from a file
	batches    []sample.Batch
}

// String returns the size of the sample in words.
func (s *Sample) String() string {
	var bytes int
	for _, b := range s.batches {
		bytes += len(b.Data)
	}
	return fmt.Sprintf("%s batch(es) of %s bytes on average", thousands(float64(len(s.batches))), thousands(float64(bytes)/float64(len(s.batches))))
}

// largest returns the size of the largest batch.
func (s *Sample) largest() (bytes int) {
	for _, b := range s.batches {
		bytes = max(bytes, len(b.Data))
	}
	return bytes
}

// Save writes the batches to a new file, one after the other. Only its owner may read the file, because it has the users' records.
func (s *Sample) Save(name string) error {
	var data []byte
	for _, b := range s.batches {
		data = append(data, b.Data...)
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = cmp.Or(err, f.Close()); err != nil {
		_ = os.Remove(name) // the first error says more
	}
	return err
}

// LoadSample reads a file that Save has written.
func LoadSample(name string) (*Sample, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	// The last batch of a sample may exceed replayBytes.
	data, err := io.ReadAll(io.LimitReader(f, replayBytes+rawRequestMax))
	if err != nil {
		return nil, err
	}
	c, size := sample.Collector{Room: 4 * replayBytes}, 0 // more room than the sample had, so that none of its batches is left out
	if _, err := c.Add(&kmsg.FetchResponseTopicPartition{RecordBatches: data}, 0); err != nil {
		return nil, fmt.Errorf("%s is damaged, or not a file of --save-sample: %w", name, err)
	}
	for _, b := range c.Batches {
		size += len(b.Data)
	}
	if size == 0 || size != len(data) {
		return nil, fmt.Errorf("%s is incomplete, or not a file of --save-sample", name)
	}
	return &Sample{batches: c.Batches}, nil
}
