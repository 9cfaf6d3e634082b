package damage

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/engine/batch"
	"millrace/engine/format"
	"millrace/internal/testkit/must"
)

// extent is the bytes [from, to) of a file, whose name is relative to the data directory. That of a folder has all files in it.
type extent struct {
	file     string
	from, to int64
}

func (e extent) overlaps(o extent) bool {
	return e.file == o.file && e.from < o.to && o.from < e.to || o.from < o.to && strings.HasPrefix(o.file, e.file+"/")
}

// stored is a batch on a disk.
type stored struct {
	base, last int64
	marker     bool
	extent            // the batch or its stub, without the bytes that only the checkpoint has
	kept       extent // the batch of a stub
}

// layout has the batches of each segment of each partition, by the partition's name.
type layout map[string][][]stored

// readLayout dumps a stopped directory.
func readLayout(t *testing.T, dir string) layout {
	l := layout{}
	for _, k := range kinds {
		out, err := millrace(t.Context(), "log", "dump", "--json", "--topic", k.topic, "--data-dir", dir)
		must.OK(t, err)
		var log, file string
		var size int64
		for text := range bytes.Lines(out) {
			var line struct {
				Kind, Log, File        string
				Pos, Base, Last, Bytes int64
				Control                bool
				KeptFile               int64 `json:"kept_file"`
				KeptPos                int64 `json:"kept_pos"`
			}
			must.OK(t, json.Unmarshal(text, &line))
			switch line.Kind {
			case "log":
				log = line.Log
			case "segment":
				l[log], file, size = append(l[log], nil), line.File, sizeOf(filepath.Join(dir, line.File))
			case "batch":
				b := stored{base: line.Base, last: line.Last, marker: line.Control}
				if line.KeptFile != 0 {
					b.kept = extent{fmt.Sprintf("shard-000/kept/%012d", line.KeptFile), line.KeptPos, line.KeptPos + line.Bytes}
					line.Bytes = format.StubBytes
				}
				if line.Pos < size {
					b.extent = extent{file, line.Pos, min(size, line.Pos+line.Bytes)}
				}
				l[log][len(l[log])-1] = append(l[log][len(l[log])-1], b)
			}
		}
	}
	return l
}

// sizeOf returns 0 for a file that does not exist.
func sizeOf(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// glob returns the sorted names that match a pattern. Both are relative to the data directory.
func (n *node) glob(pattern string) []string {
	names := must.Get(filepath.Glob(filepath.Join(n.dir, pattern)))
	for i := range names {
		names[i] = strings.TrimPrefix(names[i], n.dir+"/")
	}
	return names
}

// content returns nothing for a file that the broker has just removed.
func (n *node) content(file string) []byte {
	b, _ := os.ReadFile(filepath.Join(n.dir, file))
	return b
}

// checkpoints returns the bytes of the first shard's checkpoint files.
func (n *node) checkpoints() (all []byte) {
	for _, file := range n.glob("shard-000/checkpoint-*") {
		all = append(all, n.content(file)...)
	}
	return all
}

// inWAL finds the batches of a partition of the topic "recent" by their values.
func (n *node) inWAL(p partition) (batches []stored) {
	for _, file := range n.glob("shard-000/wal-*") {
		content := n.content(file)
		for round := range recentBatches {
			value := bytes.Index(content, newRecord(p, 2*round).Value)
			for pos := value - batch.HeaderSize; pos > max(0, value-2*batch.HeaderSize); pos-- {
				if h, err := batch.ParseHeader(content[pos:]); err == nil && h.BaseOffset == int64(2*round) {
					batches = append(batches, stored{base: h.BaseOffset, last: h.LastOffset(), extent: extent{file, int64(pos), int64(pos + h.Size())}})
				}
			}
		}
	}
	return batches
}
