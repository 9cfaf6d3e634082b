package cluster

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"millrace/internal/testkit/powercut"
)

// A power cut brought back what had filled a disk, and nothing could be written for the rest of the run.
func TestSpaceThatIsGivenBackSurvivesAPowerCut(t *testing.T) {
	if testing.Short() {
		t.Skip("mounts a filesystem")
	}
	if err := powercut.Available(); err != nil {
		t.Skipf("SKIPPED, NO POWER WAS CUT: %v", err)
	}
	v, err := newVolume(t.TempDir(), true, false)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := v.Release(); err != nil {
			t.Error(err)
		}
	}()
	if err := v.Fill(1 << 20); err != nil {
		t.Fatal(err)
	}
	ballast, err := os.Open(filepath.Join(v.path, ballastName))
	if err != nil {
		t.Fatal(err)
	}
	// The disk must know the ballast before it is taken away.
	if err := errors.Join(unix.Syncfs(int(ballast.Fd())), ballast.Close(), v.Unfill(), v.CutPower(rand.New(rand.NewPCG(1, 1))), v.Restore()); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(v.path, ballastName)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the ballast is back: %v", err)
	}
}
