package main

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"millrace/internal/testkit/must"
)

func TestARelayDelaysBytesWithoutLimitingTheirRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sender, src := net.Pipe()
		dst, receiver := net.Pipe()
		go delayedCopy(dst, src, farLinkDelay)
		began := time.Now()
		for _, part := range []string{"a", "b", "c"} {
			must.Get(sender.Write([]byte(part)))
		}
		must.OK(t, sender.Close())
		if got := string(must.Get(io.ReadAll(receiver))); got != "abc" || time.Since(began) != farLinkDelay {
			t.Errorf("%q has arrived after %v", got, time.Since(began))
		}
	})
}
