package batch

import (
	"bytes"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
)

// gzipSource is a gzip reader with its input, pooled together.
type gzipSource struct {
	in bytes.Reader
	gz gzip.Reader
}

var gzipReaders = sync.Pool{New: func() any { return new(gzipSource) }}

// Read implements io.Reader. Input is left at the end only if the reader was told to read one member, as librdkafka does.
func (g *gzipSource) Read(p []byte) (int, error) {
	n, err := g.gz.Read(p)
	if err == io.EOF && g.in.Len() > 0 {
		err = ErrNotPortable
	}
	return n, err
}

func (s *stream) openGzip(packed []byte) error {
	s.gzip = gzipReaders.Get().(*gzipSource)
	s.gzip.in.Reset(packed)
	if err := s.gzip.gz.Reset(&s.gzip.in); err != nil {
		return damaged(Gzip, err)
	}
	s.gzip.gz.Multistream(!s.portable)
	s.src = s.gzip
	return nil
}
