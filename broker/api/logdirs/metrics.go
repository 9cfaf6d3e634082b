package logdirs

import (
	"fmt"
	"io"

	"millrace/engine/dirs"
	"millrace/internal/promtext"
)

// sample is what the metrics say about one directory.
type sample struct {
	dirs.Status
	free, total  int64
	flushSeconds float64
}

func flag(set bool) float64 {
	if set {
		return 1
	}
	return 0
}

var dirMetrics = []struct {
	name, help string
	value      func(*sample) float64
}{
	{"online", "1 while the data directory is in service; 0 if it has failed, hangs, is missing or is not used.", func(s *sample) float64 { return flag(s.Condition == dirs.Online) }},
	{"full", "1 while the data directory refuses producers for lack of space.", func(s *sample) float64 { return flag(s.Full) }},
	{"cordoned", "1 while the data directory is in cordoned.log.dirs.", func(s *sample) float64 { return flag(s.Cordoned) }},
	{"replicas", "Replicas in the data directory, online or not.", func(s *sample) float64 { return float64(s.Replicas) }},
	{"free_bytes", "Free bytes of the data directory's file system; 0 while it is offline.", func(s *sample) float64 { return float64(s.free) }},
	{"size_bytes", "Size of the data directory's file system; 0 while it is offline.", func(s *sample) float64 { return float64(s.total) }},
	{"flush_age_seconds", "Age of the oldest unfinished write or flush of the data directory's WAL.", func(s *sample) float64 { return s.flushSeconds }},
}

// WriteMetrics writes the metrics of each data directory in Prometheus' text form. It blocks.
func (h *Handlers) WriteMetrics(w io.Writer) {
	var samples []sample
	for _, dir := range h.Dirs.List() {
		s := sample{Status: dir.Status()}
		if s.Condition == dirs.Removed {
			continue
		}
		s.free, s.total, _ = dir.Space() // the condition shows a failure
		if e := dir.Engine(); e != nil {
			s.flushSeconds = e.FlushAge().Seconds()
		}
		samples = append(samples, s)
	}
	for _, m := range dirMetrics {
		promtext.Declare(w, "log_dir_"+m.name, m.help)
		for i := range samples {
			s := &samples[i]
			fmt.Fprintf(w, "millrace_log_dir_%s{dir=\"%s\",id=%q} %g\n", m.name, promtext.Escape(s.Path), s.ID, m.value(s))
		}
	}
	promtext.Metric(w, "replicas_offline", h.Partitions.Offline(), "Replicas on this broker whose data directory has failed, hangs or is missing.")
	promtext.Metric(w, "log_dir_moves", h.Dirs.Moving(), "Replicas that are being moved to another data directory of this broker.")
}
