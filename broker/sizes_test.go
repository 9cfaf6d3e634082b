package broker

import "testing"

// A thousand idle clients took the last descriptor of a process that may have 1024, and the log could not open its next file.
func TestConnectionsLeaveFilesToTheLog(t *testing.T) {
	for _, c := range []struct{ wanted, files, want int }{
		{20_000, 1 << 20, 20_000},
		{20_000, 20_000, 15_904},
		{400_000, 1 << 19, 400_000},
		{20_000, 1024, 512},
		{100, 1024, 100},
	} {
		if n := connectionsMax(c.wanted, c.files); n != c.want {
			t.Errorf("max.connections=%d, %d files: %d connections, want %d", c.wanted, c.files, n, c.want)
		}
		if n := connectionsMax(c.wanted, c.files) + segmentFilesMax(c.files); n > c.files*7/8 {
			t.Errorf("%d files: %d are taken by connections and segments", c.files, n)
		}
	}
}

func TestOpenSegmentsFollowTheLimitOfFiles(t *testing.T) {
	for files, want := range map[int]int{1024: 128, 1 << 16: 1024, 100_000: 5332, 1 << 19: 58_368, 1 << 30: 1 << 16} {
		if n := segmentFilesMax(files); n != want || n+connectionsMax(1<<31-1, files) > files-min(3072, files/4) {
			t.Errorf("%d files: %d segments, want %d, and %d connections", files, n, want, connectionsMax(1<<31-1, files))
		}
	}
}
