package replicas

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"strconv"

	"millrace/engine/batch"
	"millrace/engine/offline"
)

// Log is a replica of one partition.
type Log struct {
	Start, End    int64
	HighWatermark int64             // last stored value
	Batches       []Batch           // for topics that are not compacted
	Newest        map[string]Record // by key, for compacted topics
}

// Batch is a batch without its records.
type Batch struct {
	Base  int64 `json:"base"`
	Last  int64 `json:"last"`
	Bytes int   `json:"bytes"`
	Epoch int32 `json:"leader_epoch"`
	Sum   Sum   `json:"-"`
}

// Sum is the SHA-256 of a batch or value.
type Sum [sha256.Size]byte

func (b Batch) String() string {
	return fmt.Sprintf("offsets %d to %d, %d bytes, epoch %d, SHA-256 %x", b.Base, b.Last, b.Bytes, b.Epoch, b.Sum[:4])
}

// Record is the newest record of a key.
type Record struct {
	Offset  int64
	Deleted bool // a tombstone, which compaction may have removed in some replicas
	Value   Sum
}

// never stands for the newest record of a key without records.
var never = Record{Offset: -1}

func (l *Log) newest(key string) Record {
	if r, ok := l.Newest[key]; ok {
		return r
	}
	return never
}

func (r Record) String() string {
	switch {
	case r == never:
		return "nowhere"
	case r.Deleted:
		return fmt.Sprintf("deleted at offset %d", r.Offset)
	}
	return fmt.Sprintf("at offset %d with a value of SHA-256 %x", r.Offset, r.Value[:4])
}

// Directory has the logs of one data directory, by topic-partition, and the problems that were found in it.
type Directory struct {
	Logs     map[string]*Log
	Problems []string
}

// Read reads the logs of some topics, and of some compacted topics.
func Read(dir string, topics, compacted []string) (*Directory, error) {
	report, err := offline.Check(nil, dir)
	if err != nil {
		return nil, err
	}
	d := &Directory{Logs: map[string]*Log{}}
	for _, p := range report.Problems {
		d.Problems = append(d.Problems, p.String())
	}
	for _, l := range report.Logs {
		if l.Damaged() {
			d.Problems = append(d.Problems, fmt.Sprintf("%s: quarantine %q, lost up to %d behind %d", l.Name(), l.Quarantine, l.LostTo, l.End))
		}
	}
	for _, topic := range topics {
		err = errors.Join(err, d.read(dir, topic, (*Log).add))
	}
	for _, topic := range compacted {
		err = errors.Join(err, d.read(dir, topic, (*Log).compact))
	}
	return d, err
}

// ReadAll is Read for the data directories of one node.
func ReadAll(dirs, topics, compacted []string) (*Directory, error) {
	all := &Directory{Logs: map[string]*Log{}}
	for _, dir := range dirs {
		d, err := Read(dir, topics, compacted)
		if err != nil {
			return nil, err
		}
		maps.Copy(all.Logs, d.Logs)
		all.Problems = append(all.Problems, d.Problems...)
	}
	return all, nil
}

// line has the needed fields of a line of a dump.
type line struct {
	Kind          string `json:"kind"`
	Log           string `json:"log"`
	Dropped       bool   `json:"dropped"`
	Start         int64  `json:"start"`
	LocalStart    int64  `json:"local_start"`
	End           int64  `json:"end"`
	HighWatermark int64  `json:"high_watermark"`
	Raw           []byte `json:"raw"`
	Batch
}

// read dumps one topic and calls add for each of its batches.
func (d *Directory) read(dir, topic string, add func(*Log, *line) error) error {
	r, w := io.Pipe()
	go func() {
		w.CloseWithError(offline.Dump(w, nil, dir, offline.DumpOptions{Topic: topic, Partition: -1, JSON: true, Raw: true}))
	}()
	err := d.parse(json.NewDecoder(r), add)
	_ = r.CloseWithError(err) // this ends the dump, too
	if err != nil {
		return fmt.Errorf("dump of %s: %w", topic, err)
	}
	return nil
}

func (d *Directory) parse(lines *json.Decoder, add func(*Log, *line) error) error {
	var log *Log
	for {
		var l line
		err := lines.Decode(&l)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		switch {
		case l.Kind == "log" && l.Dropped:
			log = nil
		case l.Kind == "log":
			log = &Log{Start: max(l.Start, l.LocalStart), End: l.End, HighWatermark: l.HighWatermark, Newest: map[string]Record{}}
			d.Logs[l.Log] = log
		case l.Kind == "batch" && log != nil && l.Last >= log.Start && l.Base < log.End:
			if err := add(log, &l); err != nil {
				return fmt.Errorf("%s: %v: %w", l.Log, l.Batch, err)
			}
		}
	}
}

func (l *Log) add(b *line) error {
	b.Sum = sha256.Sum256(b.Raw)
	l.Batches = append(l.Batches, b.Batch)
	return nil
}

// recordsMax is the maximum uncompressed size of a batch in bytes.
const recordsMax = 64 << 20

// compact updates the newest record of each key.
func (l *Log) compact(b *line) error {
	var r batch.Reader
	defer r.Close()
	if err := r.Reset(b.Raw, recordsMax); err != nil {
		return err
	}
	for {
		record, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		l.Newest[string(record.Key)] = Record{Offset: r.Offset(&record), Deleted: record.Value == nil, Value: sha256.Sum256(record.Value)}
	}
}

// name returns the name of a log in a dump.
func name(topic string, partition int32) string {
	return topic + "-" + strconv.Itoa(int(partition))
}
