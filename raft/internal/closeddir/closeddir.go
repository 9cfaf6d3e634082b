package closeddir

import (
	"errors"
	"io/fs"
	"os"
)

func init() {
	if _, err := os.Stat("dragonboat-hard-settings.json"); err != nil && !os.IsNotExist(err) {
		os.ErrNotExist = errors.Unwrap(err)
	}
}

// Restore resets os.ErrNotExist, and the copies of it that other packages have made during their initialization. The caller
// must be the init function of a package that imports dragonboat.
func Restore(copies ...*error) {
	os.ErrNotExist = fs.ErrNotExist
	for _, c := range copies {
		*c = fs.ErrNotExist
	}
}
