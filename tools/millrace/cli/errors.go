package cli

import (
	"context"
	"errors"
	"fmt"
)

// ErrReported means that the reason of a failure has been printed already.
var ErrReported = errors.New("reported")

// usageError is a mistake on the command line, in a variable or in the configuration file.
type usageError struct{ err error }

func (e *usageError) Error() string { return e.err.Error() }
func (e *usageError) Unwrap() error { return e.err }

// Usage marks err as a mistake on the command line, in a variable or in the configuration file.
func Usage(err error) error { return &usageError{err} }

// Usagef formats a usage error.
func Usagef(format string, args ...any) error { return Usage(fmt.Errorf(format, args...)) }

// IsUsage reports whether err is or wraps a usage error.
func IsUsage(err error) bool {
	_, ok := errors.AsType[*usageError](err)
	return ok
}

// Interrupted returns the error for an interrupted wait. The operation itself continues.
func Interrupted(ctx context.Context) error {
	return fmt.Errorf("the command has stopped waiting, but the operation goes on: %w", ctx.Err())
}
