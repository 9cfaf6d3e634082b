package teardown

import (
	"runtime"
	"testing"
	"weak"
)

// keeper keeps its cleanup function, as a parallel test does.
type keeper struct{ cleanup func() }

func (k *keeper) Cleanup(f func()) { k.cleanup = f }

func TestAFixtureIsFreedAfterItsCleanup(t *testing.T) {
	k, ran := new(keeper), 0
	fixture := func() weak.Pointer[[1 << 20]byte] {
		large := new([1 << 20]byte)
		Add(k, func() { ran += 1 + int(large[0]) })
		return weak.Make(large)
	}()
	if runtime.GC(); fixture.Value() == nil {
		t.Fatal("the fixture is gone before its cleanup")
	}
	k.cleanup()
	if runtime.GC(); ran != 1 || fixture.Value() != nil {
		t.Errorf("the cleanup has run %d times, and the fixture is freed: %t", ran, fixture.Value() == nil)
	}
	runtime.KeepAlive(k)
}
