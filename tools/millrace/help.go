package main

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"millrace/tools/millrace/cli"
)

// plainSwitch hides the method IsBoolFlag of a flag's value, for which pflag prints "[=true|false]" after the name.
type plainSwitch struct{ pflag.Value }

// simplifySwitches makes the help print the switches of some flags as --name. They still accept a value.
func simplifySwitches(flags *pflag.FlagSet) *pflag.FlagSet {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "bool" {
			f.Value = plainSwitch{f.Value}
		}
	})
	return flags
}

// simplifyHelp applies simplifySwitches to every command when its help is printed. Cobra adds --help only then.
func simplifyHelp(root *cobra.Command) {
	usage := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		simplifySwitches(cmd.LocalFlags())
		simplifySwitches(cmd.InheritedFlags())
		return usage(cmd)
	})
}

// noteUnknownHelp follows the help that cmd has printed. It names a word that is no command, which cobra skips. Scripts get the
// exit code 0 all the same.
func noteUnknownHelp(root, cmd *cobra.Command) {
	words := cmd.Flags().Args()
	if cmd.Name() == "help" {
		cmd, words, _ = root.Find(words) // it fails only for a root without Args
	} else if asked, _ := cmd.Flags().GetBool("help"); !asked || !cmd.HasSubCommands() {
		return
	}
	switch {
	case len(words) == 0:
	case cmd == root:
		cli.Notef(root.ErrOrStderr(), "%v", rootArgs(root, words))
	case cmd.HasSubCommands():
		cli.Notef(root.ErrOrStderr(), "%v", cli.NeedSubcommand(cmd, words))
	default:
		cli.Notef(root.ErrOrStderr(), "%s has no command %q, so this is its own help", cli.NameOf(cmd), words[0])
	}
}
