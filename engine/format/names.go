package format

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"millrace/engine/disk"
)

// The names in a data directory. docs/internals/storage-format.md lists what each file holds.
const (
	LockName      = "LOCK"
	LogsName      = "logs"
	RaftName      = "raft" // the metadata, in the home directory
	UnflushedName = "unflushed"
	SpareName     = "spare"
	RewriteName   = "rewrite" // blocks of a kept file, while a purge writes them in place

	// SocketName is the socket of the admin server. It stays behind when the broker is killed.
	SocketName = "admin.sock"

	CheckpointPrefix = "checkpoint-"
	// CheckpointCutReason is the reason with which a checkpoint is reported whose bad last frame cannot be a torn one.
	CheckpointCutReason = "the last frames are damaged, and the WAL no longer has what they covered"

	// WALFolder, in the folder of a shard, has the shard's WAL files if they are on another disk.
	WALFolder = "wal"
	// WALMark is a file in WALFolder that names its WALOwner. If it is missing, the disk is not mounted.
	WALMark = "mounted"

	// WALTempSuffix ends the name of a WAL file that is not filled yet.
	WALTempSuffix = ".new"
	// WALDamagedSuffix ends the name of a WAL file in which recovery found damage. The file is read like any other as
	// long as the checkpoint needs it, and stays until a repair sets it aside.
	WALDamagedSuffix = ".damaged"
	// WALDamagedReason is the reason with which such a file is reported.
	WALDamagedReason = "an earlier start met damage in this file; it is kept for log repair"
)

// MaxTopicBytes is Kafka's limit for a topic name.
const MaxTopicBytes = 249

// ShardDir is the folder of a shard.
func ShardDir(id int) string { return fmt.Sprintf("shard-%03d", id) }

// ParseShardDir is the inverse of ShardDir.
func ParseShardDir(name string) (int, bool) {
	digits, ok := strings.CutPrefix(name, "shard-")
	if !ok {
		return 0, false
	}
	id, err := strconv.Atoi(digits)
	return id, err == nil && id >= 0 && ShardDir(id) == name
}

// WALDir returns the folder with the WAL files of the shard whose folder is dir.
func WALDir(fsys disk.FS, dir string) (string, error) {
	names, err := fsys.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if slices.Contains(names, WALFolder) {
		return filepath.Join(dir, WALFolder), nil
	}
	return dir, nil
}

// CheckpointName is the name of a shard's checkpoint with this number.
func CheckpointName(number uint64) string { return fmt.Sprintf("%s%08d", CheckpointPrefix, number) }

// CheckpointNumber is the inverse of CheckpointName.
func CheckpointNumber(name string) (uint64, bool) {
	digits, ok := strings.CutPrefix(name, CheckpointPrefix)
	if !ok {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	return n, err == nil
}

// WALFile is the name of a shard's WAL file with this number.
func WALFile(number int) string { return fmt.Sprintf("wal-%06d", number) }

// ParseWALFile reads the number in the name of a WAL file, and whether the name says that the file is damaged.
func ParseWALFile(name string) (number int, damaged, ok bool) {
	digits, ok := strings.CutPrefix(name, "wal-")
	if !ok {
		return 0, false, false
	}
	digits, damaged = strings.CutSuffix(digits, WALDamagedSuffix)
	n, err := strconv.Atoi(strings.TrimSuffix(digits, walKeptSuffix))
	return n, damaged, err == nil && n > 0
}

const heldPrefix = "held-"

// HeldFile is the second name of the WAL file of this generation, if it has records that recovery did not apply to a quarantined log.
func HeldFile(generation uint64) string { return fmt.Sprintf("%s%06d", heldPrefix, generation) }

// IsHeldFile reports whether a name in a WAL's folder is that of a held file.
func IsHeldFile(name string) bool { return strings.HasPrefix(name, heldPrefix) }

// LogDir is the folder of a log. Only its end, the log id, has a meaning; the topic is for readers.
func LogDir(topic string, partition int32, id uint64) string {
	name := make([]byte, 0, len(topic)+32)
	for _, c := range []byte(topic) {
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '.' && len(name) > 0, c == '_', c == '-':
			name = append(name, c)
		default:
			name = append(name, '_')
		}
	}
	return fmt.Sprintf("%s-%d.%d", name, partition, id)
}

// LogDirID is the log id in the name of a log's folder.
func LogDirID(name string) (uint64, bool) {
	_, digits, ok := CutLast(name, ".")
	id, err := strconv.ParseUint(digits, 10, 64)
	return id, ok && err == nil
}

// SegmentID identifies a segment within its log.
type SegmentID struct {
	Base       int64
	Generation uint64
}

// SegmentFile is the name of a segment's file: ext is "log", or "index" for its index.
func SegmentFile(base int64, generation uint64, ext string) string {
	return fmt.Sprintf("%020d.%d.%s", base, generation, ext)
}

// ParseSegmentFile is the inverse of SegmentFile.
func ParseSegmentFile(name string) (SegmentID, bool) {
	stem, ext, ok := CutLast(name, ".")
	if !ok || ext != "log" && ext != "index" {
		return SegmentID{}, false
	}
	base, generation, ok := strings.Cut(stem, ".")
	if !ok {
		return SegmentID{}, false
	}
	var id SegmentID
	var err, gerr error
	id.Base, err = strconv.ParseInt(base, 10, 64)
	id.Generation, gerr = strconv.ParseUint(generation, 10, 64)
	return id, err == nil && gerr == nil && id.Base >= 0
}

// CutLast cuts s around the last sep.
func CutLast(s, sep string) (before, after string, found bool) {
	i := strings.LastIndex(s, sep)
	if i < 0 {
		return s, "", false
	}
	return s[:i], s[i+len(sep):], true
}
