package tier

import (
	"io"

	"millrace/internal/promtext"
)

// WriteMetrics writes the metrics of tiered storage in Prometheus' text format. It does not block.
func (r *Runner) WriteMetrics(w io.Writer) {
	f, stopped, failing := r.shown.Load(), int64(0), int64(0)
	if f.Stopped != "" || f.NoStore {
		stopped = 1
	}
	if f.Failing {
		failing = 1
	}
	for _, m := range []struct {
		name, help string
		value      int64
	}{
		{"backlog_bytes", "Bytes that wait for their upload, in the tiered partitions that this broker leads.", f.BacklogBytes},
		{"backlog_age_seconds", "How long the oldest record that is not uploaded yet has waited. Time under an earlier leader does not count.", f.BacklogMillis / 1000},
		{"stopped", "1 while nothing is uploaded or deleted until an operator acts: see millrace tier status.", stopped},
		{"failing", "1 while listings, uploads, deletions or other tasks of tiered storage fail, or an object that a consumer needs cannot be read.", failing},
		{"damaged_objects", "Objects that reads have found missing or damaged, and that are not repaired.", int64(f.DamagedObjects)},
		{"uploaded_bytes_total", "Bytes of the objects that this broker has uploaded.", f.uploaded},
		{"deleted_objects_total", "Objects that this broker has deleted from the store.", f.deleted},
		{"deletion_jobs", "Topics that were deleted or are no longer tiered, and may still have objects.", int64(f.jobs)},
	} {
		promtext.Metric(w, "tier_"+m.name, m.value, m.help)
	}
	if r.reads != nil {
		r.o.Store.WriteMetrics(w)
		r.reads.reader.WriteMetrics(w)
	}
}
