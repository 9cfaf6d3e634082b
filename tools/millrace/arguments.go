package main

import (
	"strings"

	"millrace/tools/millrace/cli"

	"github.com/spf13/cobra"
)

// How many arguments a command takes. Another number is a usage error.

// atLeast wants n or more arguments.
func atLeast(n int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < n {
			return usagef("%s: an argument is missing; usage: %s", cli.NameOf(cmd), cmd.UseLine())
		}
		return nil
	}
}

// atMost takes up to n arguments.
func atMost(n int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > n {
			return usagef("%s takes at most %d argument(s), got %d; usage: %s", cli.NameOf(cmd), n, len(args), cmd.UseLine())
		}
		return nil
	}
}

// exactly wants n arguments.
func exactly(n int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != n {
			return usagef("%s takes %d argument(s), got %d; usage: %s", cli.NameOf(cmd), n, len(args), cmd.UseLine())
		}
		return nil
	}
}

// needSubcommand is what a command does that only holds others.
func needSubcommand(cmd *cobra.Command, args []string) error {
	var names []string
	for _, c := range cmd.Commands() {
		names = append(names, c.Name())
	}
	if len(args) > 0 {
		if ours := otherCommands[cli.NameOf(cmd)+" "+args[0]]; ours != "" {
			return usagef("%s has no %q; did you mean millrace %s?", cli.NameOf(cmd), args[0], ours)
		}
		return usagef("%s has no %q; it has %s", cli.NameOf(cmd), args[0], strings.Join(names, ", "))
	}
	return usagef("%s needs a command: %s", cli.NameOf(cmd), strings.Join(names, ", "))
}
