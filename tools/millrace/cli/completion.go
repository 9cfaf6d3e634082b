package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// CompletionTimeout bounds the whole look-up of names, because the user's shell waits for it.
var CompletionTimeout = time.Second

// Offer returns the names of lookUp that begin with typed and are not among given. It returns none if the broker does not respond.
// Names that a shell would need quoted are left out: any client can name a group, and shells expand what they are offered.
func Offer(cmd *cobra.Command, given []string, typed string, lookUp func(context.Context) []string) []string {
	if SetFromEnvironment(cmd) != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), CompletionTimeout)
	defer cancel()
	// The client ignores ctx while it waits for the first response of a connection, so the look-up is abandoned instead.
	found := make(chan []string, 1)
	go func() { found <- lookUp(ctx) }()
	var names []string
	select {
	case names = <-found:
	case <-ctx.Done():
	}
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool {
		return !strings.HasPrefix(name, typed) || !PlainWord.MatchString(name) || slices.Contains(given, name)
	})
}
