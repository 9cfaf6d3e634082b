package clientconfig

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestDeadlinesLimitTheTimeWithoutProgress(t *testing.T) {
	read := func(c net.Conn, b []byte) (int, error) { return io.ReadFull(c, b) }
	for _, ends := range [][2]func(net.Conn, []byte) (int, error){{read, net.Conn.Write}, {net.Conn.Write, read}} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			c, own, peer := &patientConn{Conn: near}, ends[0], ends[1]
			go func() {
				for range 110 {
					time.Sleep(time.Second)
					_, _ = peer(far, []byte{1})
				}
			}()
			_ = c.SetDeadline(time.Now().Add(10500 * time.Millisecond))
			if n, err := own(c, make([]byte, 100)); err != nil {
				t.Errorf("a slow transfer has ended after %d bytes: %v", n, err)
			}
			time.AfterFunc(2500*time.Millisecond, func() { _ = c.SetDeadline(time.Now()) })
			if n, err := own(c, make([]byte, 100)); n != 2 || !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("an interrupted transfer has ended after %d bytes: %v", n, err)
			}
			_ = c.SetDeadline(time.Now().Add(10 * time.Second))
			if n, err := own(c, make([]byte, 100)); n != 8 || !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("a transfer with a silent peer has ended after %d bytes: %v", n, err)
			}
		})
	}
}
