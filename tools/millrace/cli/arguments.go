package cli

import (
	"strings"

	"github.com/spf13/cobra"
)

// NameOf is a command without the program's name, which stands before every error.
func NameOf(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

// NoArgs refuses arguments as a usage error.
func NoArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return Usagef("%s takes no argument, got %q", NameOf(cmd), args[0])
	}
	return nil
}

// ServerArgs is NoArgs for what starts a broker. Kafka's scripts take the configuration file as an argument.
func ServerArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 && IsConfigFile(args[0]) {
		return Usagef("%s takes no argument: the configuration file is --config %s", NameOf(cmd), args[0])
	}
	return NoArgs(cmd, args)
}

// IsConfigFile reports an argument that is meant as one.
func IsConfigFile(arg string) bool {
	return strings.HasSuffix(arg, ".properties") || strings.Contains(arg, "/")
}

// How many arguments a command takes. Another number is a usage error.

// AtLeast wants n or more arguments.
func AtLeast(n int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < n {
			return Usagef("%s: an argument is missing; usage: %s", NameOf(cmd), cmd.UseLine())
		}
		return nil
	}
}

// AtMost takes up to n arguments.
func AtMost(n int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > n {
			return Usagef("%s takes at most %d argument(s), got %d; usage: %s", NameOf(cmd), n, len(args), cmd.UseLine())
		}
		return nil
	}
}

// Exactly wants n arguments.
func Exactly(n int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != n {
			return Usagef("%s takes %d argument(s), got %d; usage: %s", NameOf(cmd), n, len(args), cmd.UseLine())
		}
		return nil
	}
}

// NeedSubcommand is what a command does that only holds others.
func NeedSubcommand(cmd *cobra.Command, args []string) error {
	var names []string
	for _, c := range cmd.Commands() {
		names = append(names, c.Name())
	}
	if len(args) > 0 {
		if ours := OtherCommands[NameOf(cmd)+" "+args[0]]; ours != "" {
			return Usagef("%s has no %q; did you mean millrace %s?", NameOf(cmd), args[0], ours)
		}
		return Usagef("%s has no %q; it has %s", NameOf(cmd), args[0], strings.Join(names, ", "))
	}
	return Usagef("%s needs a command: %s", NameOf(cmd), strings.Join(names, ", "))
}

// OtherCommands has the commands that do the job of rpk's. Read-only.
var OtherCommands = map[string]string{
	"topic produce": "produce", "topic consume": "consume", "topic alter-config": "config set topic:NAME", "topic trim-prefix": "topic trim",
	"group seek": "group reset-offsets", "group offset-delete": "group delete-offsets", "cluster health": "cluster status", "cluster info": "cluster status",
}
