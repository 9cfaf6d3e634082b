// Package uring is one io_uring for one OS thread, over giouring. It is the only package that imports
// giouring.
//
// # Build
//
// The ring is in builds with -tags uring -ldflags=-checklinkname=0, as make does it. giouring reaches
// syscall.munmap by linkname, which Go 1.23 and later refuse to link without that linker flag; a build tag
// cannot see the flag, hence the tag beside it. In all other builds New returns ErrLeftOut and giouring is
// not linked, so that plain go build, go install, go run and go test work. -tags nouring leaves the ring
// out even where uring is given.
//
//	owner thread:  Write, Fdatasync ... -> Submit -> (eventfd readable) -> Reap
//
// The package works with descriptors, memory and slots, so that package disk can use it without an import cycle. A slot
// is the caller's name for an operation, returned with its result.
//
// # Kernel
//
// The ring asks for SINGLE_ISSUER, DEFER_TASKRUN, TASKRUN_FLAG and SUBMIT_ALL
// (Linux 6.1). With them a completion interrupts no thread: the kernel notes it, sets
// a flag in the ring and signals the eventfd, and the owner's next Reap posts it.
// Reap on an idle ring reads two words of memory and makes no system call. The ring
// is created disabled and enabled by the first Submit, so the thread that uses
// it, not the one that created it, becomes its issuer. Older kernels get
// COOP_TASKRUN or no flags.
//
// Neither the eventfd nor the flag is exact (io_uring/tw.c and wait.c of Linux 7.3):
//
//   - The kernel signals the eventfd for the first entry of its queue of completions, and again when it posts them. So
//     Reap clears the eventfd after posting.
//   - While another processor links an entry into that queue, io_uring_enter posts none from there on. It returns with
//     the flag set, and no signal is to come. Reap then signals the eventfd itself.
//   - A processor sets the flag after it has linked its entry, which may have been posted by then. With an empty queue
//     io_uring_enter leaves this stale flag set, and a signal for it would wake the owner again and again. So Reap
//     lowers the flag and enters once more before it believes it.
//
// # Traps in giouring
//
// Several of its helpers pass wrong pointers or the wrong element size, and its
// Prepare functions leave the flags of the slot's previous user in place. Used here
// are only: QueueInit, GetSQE, PrepareWrite, PrepareFsync (on an entry zeroed by
// hand), RegisterEventFd, EnableRings, SubmitAndWait, GetEvents, ForEachCQE,
// CQAdvance, CQReady, QueueExit.
package uring
