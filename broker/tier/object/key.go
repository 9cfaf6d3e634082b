package object

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
)

// Partition identifies the objects of a partition. Each time that tiering is switched on for a topic is a new run.
type Partition struct {
	Topic [16]byte
	Run   uint64
	Index int32
}

// RunPrefix returns what the keys of all partitions of a run begin with. The topic id is in hexadecimal, because some
// filesystems ignore case.
func RunPrefix(topic [16]byte, run uint64) string { return fmt.Sprintf("%x.%016x/", topic, run) }

// Prefix returns what the keys of the partition begin with.
func (p Partition) Prefix() string {
	return RunPrefix(p.Topic, p.Run) + strconv.Itoa(int(p.Index)) + "/"
}

// Name identifies an object within its partition.
type Name struct {
	Begin  int64  // the end of the previous object. The first batch may begin below it if the log starts inside that batch
	Epoch  int32  // of the leader that uploaded it
	Random uint64 // differs between uploads
}

// Key identifies an object.
type Key struct {
	Partition
	Name
}

// String returns the key in the store. The keys of a partition sort by Begin.
func (k Key) String() string {
	return fmt.Sprintf("%s%020d-%d-%016x", k.Prefix(), k.Begin, k.Epoch, k.Random)
}

// ParseKey is the inverse of Key.String. It accepts no other spelling.
func ParseKey(s string) (Key, bool) {
	f := strings.FieldsFunc(s, func(r rune) bool { return r == '.' || r == '/' || r == '-' })
	var k Key
	if len(f) != 6 || len(f[0]) != hex.EncodedLen(len(k.Topic)) {
		return Key{}, false
	}
	// The comparison below catches every field that does not parse.
	_, _ = hex.Decode(k.Topic[:], []byte(f[0]))
	k.Run, _ = strconv.ParseUint(f[1], 16, 64)
	index, _ := strconv.ParseInt(f[2], 10, 32)
	k.Begin, _ = strconv.ParseInt(f[3], 10, 64)
	epoch, _ := strconv.ParseInt(f[4], 10, 32)
	k.Random, _ = strconv.ParseUint(f[5], 16, 64)
	k.Index, k.Epoch = int32(index), int32(epoch)
	if k.String() != s {
		return Key{}, false
	}
	return k, true
}
