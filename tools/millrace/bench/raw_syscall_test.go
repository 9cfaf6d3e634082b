package bench

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"millrace/internal/testkit/must"
)

func TestEpollSleepsWithAndWithoutPwait2(t *testing.T) {
	defer lacksPwait2.Store(lacksPwait2.Load())
	ep, fd := must.Get(unix.EpollCreate1(unix.EPOLL_CLOEXEC)), must.Get(unix.Eventfd(0, unix.EFD_CLOEXEC))
	defer unix.Close(ep)
	defer unix.Close(fd)
	must.OK(t, unix.EpollCtl(ep, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: 7}))
	events := make([]unix.EpollEvent, 4)
	for _, lacks := range []bool{false, true} {
		lacksPwait2.Store(lacks)
		if n, err := epollWait(ep, events, time.Microsecond); n != 0 || err != nil {
			t.Errorf("without an event: %d, %v", n, err)
		}
		must.Get(unix.Write(fd, []byte{1, 0, 0, 0, 0, 0, 0, 1}))
		if n, err := epollSleep(ep, events, unix.Timespec{Sec: 60}); n != 1 || err != nil || events[0].Fd != 7 {
			t.Errorf("with an event: %d, %v", n, err)
		}
		must.Get(unix.Read(fd, make([]byte, 8)))
	}
}
