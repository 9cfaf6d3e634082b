package debian

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Root returns an ext4 image of a minimal system of this machine's architecture, with further packages and without a
// kernel. The caller must not change the image. Building it needs root and mmdebstrap.
func (a Archive) Root(ctx context.Context, suite string, packages []string) (string, error) {
	dir, err := a.cached(suite+"-root", packages, func(dir string) error {
		mirror, err := a.mirror(ctx)
		if err != nil {
			return err
		}
		// The tree is a tar file first, so that none of mmdebstrap's mounts is ever below the directory that is removed.
		if _, err := output(ctx, dir, "mmdebstrap", "--quiet", "--variant=essential", "--keyring="+keyring, "--dpkgopt=force-unsafe-io",
			"--include="+strings.Join(packages, ","), suite, "root.tar", fmt.Sprintf("deb %s %s main", mirror, suite)); err != nil {
			return fmt.Errorf("%w: %w", ErrUnavailable, err)
		}
		if err := os.Mkdir(filepath.Join(dir, "tree"), 0o755); err != nil {
			return err
		}
		_, err = output(ctx, dir, "sh", "-ec", "tar -xf root.tar --numeric-owner -C tree; mkfs.ext4 -q -d tree root.img 2G; rm -r root.tar tree")
		return err
	})
	return filepath.Join(dir, "root.img"), err
}
