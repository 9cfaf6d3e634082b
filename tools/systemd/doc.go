// Package systemd has the units that run the broker as a service.
//
// Its tests run the broker under a seccomp filter that they make from a unit, without systemd as the supervisor. They need
// systemd-analyze, which lists the members of systemd's groups of system calls. MILLRACE_BIN names the broker, which is
// otherwise built.
package systemd
