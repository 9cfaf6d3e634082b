package scratch

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"millrace/internal/testkit/must"
)

func TestOnlyAbandonedDirectoriesAreRemoved(t *testing.T) {
	parent, elsewhere := t.TempDir(), t.TempDir()
	live, killed := must.Get(New(parent)), must.Get(New(parent))
	kept := []string{live.Path, filepath.Join(parent, prefix+"notes"), elsewhere}
	if os.Geteuid() == 0 {
		foreign := filepath.Join(parent, prefix+"2")
		must.OK(t, os.Mkdir(foreign, 0o700))
		must.OK(t, os.Chown(foreign, 1, 1))
		kept = append(kept, foreign)
	}
	for _, dir := range append(kept, killed.Path) {
		must.OK(t, os.MkdirAll(filepath.Join(dir, "data"), 0o700))
	}
	must.OK(t, os.Symlink(elsewhere, filepath.Join(parent, prefix+"1")))
	must.OK(t, killed.lock.Close())

	must.OK(t, must.Get(New(parent)).Remove())

	if _, err := os.Stat(killed.Path); !os.IsNotExist(err) {
		t.Errorf("the abandoned directory is still there: %v", err)
	}
	for _, dir := range kept {
		if _, err := os.Stat(filepath.Join(dir, "data")); err != nil {
			t.Error(err)
		}
	}
	must.OK(t, live.Remove())
}

func TestBrokersThatStartTogetherKeepTheirDirectories(t *testing.T) {
	parent := t.TempDir()
	var starts sync.WaitGroup
	for range 8 {
		starts.Go(func() {
			for range 50 {
				d, err := New(parent)
				if err != nil {
					t.Error(err)
					return
				}
				if err := os.Mkdir(filepath.Join(d.Path, "data"), 0o700); err != nil {
					t.Error(err)
				}
				if err := d.Remove(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	starts.Wait()
	if left := must.Get(os.ReadDir(parent)); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}
