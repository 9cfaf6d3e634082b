package process

import (
	"net"
	"path/filepath"
	"slices"
	"testing"

	"millrace/internal/testkit/must"
)

func TestReservationsExcludeEachOtherUntilTheyEnd(t *testing.T) {
	path := filepath.Join(t.TempDir(), "locks")
	one, other := &portPool{path: path}, &portPool{path: path}
	for i, c := range []struct {
		pool        *portPool
		ports, want int
	}{{one, 150, portMin}, {other, 100, portMin + 200}, {one, 1, portMin + 300}} {
		if first, err := c.pool.reserve(c.ports); err != nil || first != c.want {
			t.Fatalf("reservation %d begins at %d (%v), want %d", i, first, err, c.want)
		}
	}
	if first, err := other.reserve(portMax - portMin); err == nil {
		t.Errorf("all ports were reserved a second time, from %d", first)
	}
	must.OK(t, one.locks[0].Close()) // as the end of a process does
	if first, err := other.reserve(200); err != nil || first != portMin {
		t.Errorf("after the end of the first reservation: %d, %v", first, err)
	}
}

func TestAddressesAreGivenAgainUnlessTheyAreInUse(t *testing.T) {
	first := must.Get(FreeAddresses(2))
	l := must.Get(net.Listen("tcp", first[0]))
	defer func() { _ = l.Close() }()
	var later []string
	for range portsKept {
		later = append(later, must.Get(FreeAddresses(1))...)
	}
	if slices.Contains(later, first[0]) || !slices.Contains(later, first[1]) {
		t.Errorf("the address in use is given again: %t, the free one: %t", slices.Contains(later, first[0]), slices.Contains(later, first[1]))
	}
	if len(ports.own) != portsKept {
		t.Errorf("%d ports are reserved, want %d", len(ports.own), portsKept)
	}
}
