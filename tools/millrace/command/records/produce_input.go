package records

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/internal/commandline"
	"millrace/tools/millrace/internal/partitioner"
)

// anyPartition in a record leaves the choice to the partitioner.
const anyPartition = -1

// lineRecord is the record of a line. A key or a value that is nil is null.
type lineRecord struct {
	key, value []byte
	headers    []kgo.RecordHeader
	timestamp  time.Time // zero: now
	partition  int32
	copied     bool // the line has an offset, so it is the copy of a stored record
}

// produceInput has the flags that say how a line becomes a record.
type produceInput struct {
	format, key, separator string
	json, tombstones       bool
	headerFlags            []string
	partition              int32
	hashName               string
	set                    *pflag.FlagSet

	headers    []kgo.RecordHeader // headerFlags, parsed by check
	hash       partitioner.Hash   // of hashName
	fixedKey   []byte             // key; nil without the flag
	linesPlace bool               // a line may name its partition

	parser jsonParser
	last   lineRecord // the result of record
}

func (in *produceInput) register(fs *pflag.FlagSet) {
	in.set = fs
	fs.StringVarP(&in.format, "format", "f", "text", "text: a line is a value; json: a line is a record as consume --format json prints it")
	fs.BoolVar(&in.json, "json", false, "the same as --format json")
	fs.StringVarP(&in.key, "key", "k", "", "key of every record")
	_ = fs.SetAnnotation("key", commandline.AnnotationMayBeEmpty, []string{"true"}) // fails only if there is no such flag
	fs.StringVar(&in.separator, "key-separator", "", `text between the key and the value of a line; \t is a tab`)
	fs.BoolVar(&in.tombstones, "tombstones", false, "write an empty value as null, which deletes its key from a compacted topic")
	fs.StringArrayVarP(&in.headerFlags, "header", "H", nil, "header `key=value` of every record; may be repeated")
	fs.Int32VarP(&in.partition, "partition", "p", anyPartition, "partition of every record; -1 places records by key or spreads them, and if given, overrides the partitions in JSON lines")
	fs.StringVar(&in.hashName, "partitioner", "murmur2", "place all records by this `hash` of the key: murmur2 (Java), crc32 (librdkafka) or fnv1a (Sarama)")
}

// check validates the flags and completes in.
func (in *produceInput) check() error {
	in.json = in.json || in.format == "json"
	in.separator = strings.ReplaceAll(in.separator, `\t`, "\t") // as consume's --format has it
	switch {
	case in.format != "text" && in.format != "json":
		return cli.Usagef("--format %s: write text or json", in.format)
	case in.json && in.set.Changed("format") && in.format != "json":
		return cli.Usagef("--json and --format %s differ: leave one out", in.format)
	case in.set.Changed("key") && in.separator != "":
		return cli.Usagef("--key and --key-separator both give the key: leave one out")
	case in.json && (in.set.Changed("key") || in.separator != ""):
		return cli.Usagef(`a JSON line has its key in the field "key": leave --key and --key-separator out`)
	case in.partition < anyPartition:
		return cli.Usagef("--partition %d: partitions are counted from 0", in.partition)
	case in.partition != anyPartition && in.set.Changed("partitioner"):
		return cli.Usagef("--partition and --partitioner both choose the partition: leave one out")
	}
	var known bool
	if in.hash, known = partitioner.Named(in.hashName); !known {
		return cli.Usagef("--partitioner %s: write murmur2, crc32 or fnv1a", in.hashName)
	}
	if in.set.Changed("key") {
		in.fixedKey = []byte(in.key)
	}
	in.linesPlace = in.json && !in.set.Changed("partition") && !in.set.Changed("partitioner")
	for _, text := range in.headerFlags {
		key, value, ok := strings.Cut(text, "=")
		if !ok {
			return cli.Usagef("--header %s: write key=value", text)
		}
		in.headers = append(in.headers, kgo.RecordHeader{Key: key, Value: []byte(value)})
	}
	return nil
}

// record converts a line. The result is valid until the next call, and as long as the line is. It is nil for a blank line that cannot
// be a record. An error completes the sentence "the line has".
func (in *produceInput) record(line []byte) (*lineRecord, error) {
	r := &in.last
	switch {
	case in.json && isBlank(line):
		return nil, nil
	case in.json:
		if err := in.parser.parse(line, r); err != nil {
			return nil, err
		}
		r.headers = append(r.headers, in.headers...)
	case in.separator != "":
		key, value, ok := bytes.Cut(line, []byte(in.separator))
		if !ok && isBlank(line) {
			return nil, nil
		} else if !ok {
			return nil, in.noSeparator()
		}
		*r = lineRecord{key: key, value: value, headers: in.headers}
	default:
		*r = lineRecord{key: in.fixedKey, value: line, headers: in.headers}
	}
	if !in.linesPlace {
		r.partition = in.partition
	}
	if in.tombstones && len(r.value) == 0 {
		r.value = nil
	}
	return r, nil
}

func isBlank(line []byte) bool { return len(bytes.TrimSpace(line)) == 0 }

func (in *produceInput) noSeparator() error {
	return fmt.Errorf("no %q between key and value (--key-separator)", in.separator)
}

// linePartitioner keeps the partition that a record names if the topic has it. It places all other records by the hash of
// their key, or else spreads them.
type linePartitioner struct {
	kgo.TopicBackupPartitioner
	hash partitioner.Hash
	out  *output
}

func (p linePartitioner) ForTopic(topic string) kgo.TopicPartitioner {
	p.TopicBackupPartitioner = kgo.UniformBytesPartitioner(64<<10, true, true, p.hash.Partition).ForTopic(topic).(kgo.TopicBackupPartitioner)
	return p
}

func (p linePartitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition != anyPartition || p.TopicBackupPartitioner.RequiresConsistency(r)
}

func (p linePartitioner) PartitionByBackup(r *kgo.Record, n int, backup kgo.TopicBackupIter) int {
	if int(r.Partition) >= n {
		p.out.missingPartition(r.Partition, n)
	} else if r.Partition != anyPartition {
		p.out.keptPartition(r, n)
		return int(r.Partition)
	}
	return p.TopicBackupPartitioner.PartitionByBackup(r, n, backup)
}
