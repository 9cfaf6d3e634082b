package dirs

import (
	"errors"
	"testing"
)

// TestCallersLeaveADirectoryThatHangs: they do not wait for the disk, and it stays offline until their calls have returned.
func TestCallersLeaveADirectoryThatHangs(t *testing.T) {
	n := threeDisks(t)
	n.o.Simulation = nil // Do uses goroutines
	dir, inside, release, results := n.List()[1], make(chan struct{}), make(chan struct{}), make(chan error)
	for range readersMax {
		n.must(dir.BeginRead())
	}
	go func() { results <- dir.BeginRead() }()
	go func() { results <- dir.Do(func() error { close(inside); <-release; return nil }) }()
	<-inside
	dir.goOffline(Hanging, errors.New("a flush"))
	for range 2 {
		if err := <-results; !errors.Is(err, ErrOffline) {
			t.Fatalf("a waiting caller got %v", err)
		}
	}
	dir.EndRead()
	if n.Check(); n.log(key(1, 1)) != nil || n.log(key(1, 2)) == nil || len(n.TakeOutages()) != 1 {
		t.Fatalf("while the call runs: %s", n.layout())
	}
	close(release)
	for n.log(key(1, 1)) == nil {
		n.Check()
	}
}
