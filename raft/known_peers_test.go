package raft

import (
	"errors"
	"syscall"
	"testing"

	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/internal/testkit/must"
)

// TestPeersAreRememberedThroughAPowerCut: a voter may be wiped while those who have met it are down, too.
func TestPeersAreRememberedThroughAPowerCut(t *testing.T) {
	d := simdisk.New(1)
	must.OK(t, disk.MkdirAllDurable(d, "/raft", 0o755))
	open := func() *peerBook {
		b, err := openPeerBook(d, "/raft")
		must.OK(t, err)
		return b
	}
	if _, ok, err := open().check(4, testUUID(1)); !ok || err != nil {
		t.Fatalf("a replica that nobody knows: %t, %v", ok, err)
	}
	d.Crash(simdisk.LoseAll())
	b := open()
	if known, ok, err := b.check(4, testUUID(2)); ok || known != testUUID(1) || err != nil {
		t.Fatalf("its directory was wiped: %t, it had %s, %v", ok, known, err)
	}
	// Whoever cannot be written down may not vote here: after a restart nobody would know.
	d.SetFaults(func(op simdisk.Op) simdisk.Fault {
		if op.Kind == simdisk.Fsync {
			return simdisk.Fault{Err: syscall.EIO}
		}
		return simdisk.Fault{}
	})
	if _, ok, err := b.check(5, testUUID(3)); ok || !errors.Is(err, syscall.EIO) {
		t.Errorf("let in without a note: %t, %v", ok, err)
	}
	d.SetFaults(nil)
	whole, err := disk.ReadFile(d, "/raft/"+peerBookName, maxBookBytes)
	must.OK(t, err)
	for bit := range 8 * len(whole) {
		whole[bit/8] ^= 1 << (bit % 8)
		if err := (&peerBook{peers: map[uint64]peerEntry{}}).decode(whole); !errors.Is(err, errPeerBook) {
			t.Fatalf("bit %d has flipped: %v", bit, err)
		}
		whole[bit/8] ^= 1 << (bit % 8)
	}
}
