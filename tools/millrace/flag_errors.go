package main

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"millrace/broker/config"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/selection"
)

// otherFlags has, for flags of rpk, kcat, Kafka's tools and other commands of millrace, the flags that do their job. The first one
// that a command has is meant. Read-only.
var otherFlags = map[string][]string{
	"--brokers": addressFlags, "--broker-list": addressFlags, "--bootstrap-server": addressFlags, "--bootstrap-servers": addressFlags, "-b": addressFlags,
	"--admin-addr": addressFlags, "--timeout-ms": {"timeout"},

	"-F": {"command-config"}, "-X": {"command-config"}, "--consumer.config": {"command-config"}, "--producer.config": {"command-config"},
	"--consumer-property": {"command-config"}, "--producer-property": {"command-config"}, "--config": {"command-config"},

	"--offset": {"from", "before", "to"}, "--num": {"max"}, "--max-messages": {"max"}, "-c": {"config", "max"}, "-G": {"group"}, "-J": {"json"},
	"--isolation-level": {"read-committed"}, "--format": {"json"}, "-K": {"key-separator", "format"}, "-D": {"delimiter", "format"},
	"-z": {"compression"}, "--compression-codec": {"compression"}, "-Z": {"tombstones"}, "-s": {"schema-registry"},

	"-t": {"topic", "topics"}, "--topics": {"topic"}, "--topic-config": {"config"}, "--replicas": {"replication-factor"}, "--all-groups": {"all"},
	"--to-earliest": {"to"}, "--to-latest": {"to"}, "--to-offset": {"to"}, "--to-datetime": {"to"}, "--shift-by": {"to"}, "--by-duration": {"to"},
}

var addressFlags = []string{"bootstrap-servers", "admin-addr"}

// argumentFlags has the flags of those tools whose value is an argument here, with the argument's name in the usage line. Read-only.
var argumentFlags = map[string]string{"-t": "TOPIC", "--topic": "TOPIC", "-g": "GROUP", "--group": "GROUP", "--user": "USER"}

// flagError turns a mistake in the flags into a usage error. For an unknown flag it names the one that may be meant.
func flagError(cmd *cobra.Command, err error) error {
	if before := cmd.Flags().Args(); len(before) > 0 && cmd.HasSubCommands() { // the flag belongs to a command that does not exist
		if !cmd.HasParent() {
			return rootArgs(cmd, before)
		}
		return cli.NeedSubcommand(cmd, before)
	}
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		flag := "--" + unknown.GetSpecifiedName()
		if unknown.GetSpecifiedShortnames() != "" {
			flag = flag[1:]
		}
		return cli.Usagef("unknown flag: %s%s", flag, flagHint(cmd, flag))
	}
	if flag, _, isList := strings.Cut(err.Error(), ": strconv.ParseInt"); isList { // pflag words this only for single numbers
		return cli.Usagef("%s: must be integers separated by commas", flag)
	}
	return cli.Usage(err)
}

// flagHint returns the end of a sentence that says what to write instead of an unknown flag, or nothing.
func flagHint(cmd *cobra.Command, flag string) string {
	for _, name := range otherFlags[flag] {
		if cmd.Flags().Lookup(name) != nil && cmd.HasParent() {
			return "; did you mean --" + name + "?"
		}
	}
	if argument := argumentFlags[flag]; argument != "" && strings.Contains(cmd.Use, argument) {
		return "; " + argument + " is an argument: " + cmd.UseLine()
	}
	if (flag == "-r" || flag == "--regex" || flag == "--include") && strings.Contains(cmd.Long, selection.PatternsHelp) {
		hint := "; TOPIC may be a pattern with * and ?, such as 'orders-*'"
		if flag == "-r" && cmd.Flags().Lookup("schema-registry") != nil { // kcat's -r is the registry, and rpk's a regular expression
			hint += ", and --schema-registry takes the address of a registry"
		}
		return hint
	}
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	if long, ok := strings.CutPrefix(flag, "--"); ok {
		if near := config.Nearest(long, names); near != "" {
			return "; did you mean --" + near + "?"
		}
	}
	return ""
}
