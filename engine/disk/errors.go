package disk

import (
	"errors"
	"fmt"
	"syscall"
)

// NoSpace reports whether err goes away when something is deleted.
func NoSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// NoDescriptor reports whether err goes away when a file or a connection is closed.
func NoDescriptor(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// Final makes the error of a flush final, whatever its cause. Quotas and thin provisioning may refuse space only at
// the flush. The kernel then drops what it could not write, and the next flush would succeed without it. So the cause
// is not wrapped, and NoSpace does not find it.
func Final(err error) error {
	if err != nil {
		return fmt.Errorf("engine: %v", err)
	}
	return nil
}
