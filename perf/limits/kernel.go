package main

import "golang.org/x/sys/unix"

func (r *run) kernel() error {
	n, took := repeat(r.slice/2, func() { _, _, _ = unix.RawSyscall(unix.SYS_GETPID, 0, 0, 0) })
	r.add("getpid", float64(took.Nanoseconds())/float64(n), "ns", "one system call")

	ep, err := unix.EpollCreate1(0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(ep) }()
	events := make([]unix.EpollEvent, 8)
	n, took = repeat(r.slice/2, func() { _, _ = unix.EpollWait(ep, events, 0) })
	r.add("epoll_wait_0", float64(took.Nanoseconds())/float64(n), "ns", "a poll that finds nothing")

	trip, err := roundTrip(r.slice)
	if err != nil {
		return err
	}
	r.add("eventfd_ping_pong", float64(trip.Nanoseconds())/1000, "us", "there and back between threads that sleep on two cores; median")
	return nil
}
