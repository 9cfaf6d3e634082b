// Package syscalls finds the system calls that a seccomp filter denies, and says what that costs.
//
// It lists the calls that common filters leave out and that the broker can run without. The engine falls back silently, so the
// server and the doctor report them from here. io_uring is not listed, because the engine warns about that itself.
package syscalls
