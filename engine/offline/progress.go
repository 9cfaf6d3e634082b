package offline

// Progress is told what a check or a repair is doing, and how many bytes of that step are done. A total of 0 means that
// the bytes of the step are not counted. It is called by the goroutine that does the work.
type Progress func(step string, done, total int64)

// progressBytes is how many bytes are processed between two calls of a Progress.
const progressBytes = 1 << 20

// tracker counts the bytes of the current step. Its zero value reports nothing.
type tracker struct {
	report Progress
	pass   string // suffix of the steps that a repair repeats

	step                  string
	done, total, reported int64
}

// begin starts a step.
func (t *tracker) begin(step string, total int64) {
	t.step, t.done, t.total = step, 0, total
	t.send()
}

// add counts processed bytes.
func (t *tracker) add(bytes int64) { t.reach(t.done + bytes) }

// reach sets the number of processed bytes, which includes those that were skipped.
func (t *tracker) reach(done int64) {
	t.done = min(max(done, t.done), t.total)
	if t.done-t.reported >= progressBytes || t.done == t.total && t.reported < t.total {
		t.send()
	}
}

func (t *tracker) send() {
	if t.reported = t.done; t.report != nil {
		t.report(t.step, t.done, t.total)
	}
}

// segmentBytes returns the size of the batches in the segments of a log, including those in kept files.
func (st *checkedState) segmentBytes() (sum int64) {
	if st.entry == nil {
		return 0
	}
	for i := range st.entry.Segments {
		g := &st.entry.Segments[i]
		sum += g.Kept.RecordBytes(g.Size)
	}
	return sum
}
