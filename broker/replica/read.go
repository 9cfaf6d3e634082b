package replica

import "millrace/engine"

// Records describes the result of Partition.Read.
type Records struct {
	engine.ReadInfo
	// Aborted has the aborted transactions that overlap the records, if the reader asked for committed records only.
	Aborted []engine.AbortedTxn
}

// Read reads batches for a consumer, and appends their spans to dst. The caller must release the owners of these spans.
// r.UpTo must not be above the high watermark, or above the last stable offset if committedOnly is set.
func (p *Partition) Read(r engine.ReadRequest, committedOnly bool, dst []engine.Span) ([]engine.Span, Records, error) {
	log := p.Log()
	if r.MayBlock {
		dir := p.set.dirs.DirOf(log)
		if err := dir.BeginRead(); err != nil {
			return dst, Records{ReadInfo: engine.ReadInfo{NextOffset: r.Offset}}, err
		}
		defer dir.EndRead()
	}
	spans, info, err := log.Read(r, dst)
	found := Records{ReadInfo: info}
	if err == nil && committedOnly && info.Bytes > 0 {
		found.Aborted = log.AbortedTxns(r.Offset, info.NextOffset)
	}
	return spans, found, err
}
