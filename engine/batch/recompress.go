package batch

// Recompress inspects the whole batch b (see Inspect) and returns a copy whose records are compressed by codec. It works
// as a stream, and stops with ErrOversized as soon as the copy has more than sizeMax bytes. It returns no copy of a bad
// batch.
func Recompress(b []byte, codec Codec, rules *Rules, maxUncompressed, sizeMax int) (out []byte, newest int64, bad []BadRecord, err error) {
	h, err := ParseHeader(b)
	if err != nil {
		return nil, NoTimestamp, nil, err
	}
	w := newBatchWriter(make([]byte, 0, len(b)), codec, sizeMax)
	defer w.release()
	s, err := openStream(b[HeaderSize:h.Size()], h.Codec(), maxUncompressed)
	defer s.close()
	if err == nil {
		s.tee = w
		err = w.write(s.buf) // the records that are there without a fill
	}
	if err != nil {
		return nil, NoTimestamp, nil, err
	}
	if newest, bad, err = s.inspect(&h, rules); err != nil || len(bad) > 0 {
		return nil, newest, bad, err
	}
	out, err = w.finish(h)
	return out, newest, nil, err
}
