package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"millrace/internal/testkit/must"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/internal/commandline"
)

// eachFlag calls f for every flag that takes a value, of every command that runs. path has the words that name the command.
func eachFlag(cmd *cobra.Command, f func(path []string, flag *pflag.Flag)) {
	for _, sub := range cmd.Commands() {
		eachFlag(sub, f)
	}
	if cmd.HasSubCommands() && cmd.HasParent() {
		return
	}
	for _, set := range []*pflag.FlagSet{cmd.LocalFlags(), cmd.InheritedFlags()} {
		set.VisitAll(func(flag *pflag.Flag) {
			if flag.NoOptDefVal == "" {
				f(slices.Clip(strings.Fields(cmd.CommandPath())[1:]), flag)
			}
		})
	}
}

func TestEveryFlagKeepsItsValuesOrSaysThatItDoesNot(t *testing.T) {
	root, seen := newRootCommand(), 0
	eachFlag(root, func(path []string, f *pflag.Flag) {
		seen++
		for _, v := range []string{"1234", "5678"} {
			_ = f.Value.Set(v) // a flag that refuses a number does not keep it
		}
		keeps := strings.Contains(f.Value.String(), "1234") && strings.Contains(f.Value.String(), "5678")
		line := must.Get(commandline.Read(root, append(path, "--"+f.Name, "1234", "--"+f.Name+"=5678")))
		if noted := len(line.Notices) == 1 && strings.Contains(line.Notices[0], "--"+f.Name+" is given more than once"); noted == keeps {
			t.Errorf("%v --%s has the value %s, and the notices are %q", path, f.Name, f.Value, line.Notices)
		}
	})
	if seen < 300 {
		t.Errorf("only %d flags were seen", seen)
	}
}

func TestNoFlagTakesTheNextOneInSilence(t *testing.T) {
	root := newRootCommand()
	eachFlag(root, func(path []string, f *pflag.Flag) {
		line, err := commandline.Read(root, append(path, "--"+f.Name, "--dry-run"))
		refused, noted, separated := cli.IsUsage(err), len(line.Notices) == 1, slices.Contains(line.Args, "--"+f.Name+"=-")
		if hasDryRun := line.Command.Flags().Lookup("dry-run") != nil; refused != hasDryRun || !refused && noted == separated {
			t.Errorf("%v --%s --dry-run: %v, %q, %q", path, f.Name, err, line.Notices, line.Args)
		}
	})
}

func TestCommandLinesAreReadAsTheyAreMeant(t *testing.T) {
	for _, c := range []struct{ typed, read, notice string }{
		{"-b h topic list", "topic list -b h", ""},
		{"-bh --json topic --timeout 1 ls a", "topic --timeout 1 ls -bh --json a", ""},
		{"acl --group delete allow alice", "acl allow --group delete alice", ""},
		{"--node-id 1 --peers p raft-cluster --join", "--node-id 1 raft-cluster --peers p --join", ""},
		{"--secure standalone", "", ""},
		{"bench --json --verify", "bench --json=- --verify", ""},
		{"bench --json", "bench --json=-", ""},
		{"bench --json out.json --json out.json", "", ""},
		{"bench --json - -d1 --duration 2", "", "--duration is given more than once"},
		{"--node-id 1 standalone --node-id 2", "", "--node-id is given more than once"},
		{"consume a -eo -10 --bootstrap-server h -b i", "", ""},
		{"consume a -g -e", "", "--group takes -e for its value"},
		{"consume a -g ''", "", "the value of --group is empty"},
		{"produce a --key '' --header=--json -- --key 1 --key 2", "", ""},
		{"__complete consume --group --json", "", ""},
	} {
		args := strings.Fields(c.typed)
		if i := slices.Index(args, "''"); i >= 0 {
			args[i] = ""
		}
		line := must.Get(commandline.Read(newRootCommand(), args))
		read, notices := strings.Join(line.Args, " "), strings.Join(line.Notices, "\n")
		if c.read == "" && !slices.Equal(line.Args, args) || c.read != "" && read != c.read || !strings.HasPrefix(notices, c.notice) || c.notice == "" && notices != "" {
			t.Errorf("%s is read as %s, with %q", c.typed, read, notices)
		}
	}
}

func TestAWrongCommandLineNamesTheRightOne(t *testing.T) {
	for typed, want := range map[string]string{
		"consume a --offset 1":                   "did you mean --from?",
		"consume a -c 1":                         "did you mean --max?",
		"consume -t a":                           "TOPIC is an argument",
		"consume -r a":                           "may be a pattern",
		"consume a -r http://h":                  "--schema-registry",
		"consume a -s avro":                      "did you mean --schema-registry?",
		"produce a -K :":                         "did you mean --key-separator?",
		"produce a -z lz4":                       "did you mean --compression?",
		"topic create a -c x=y":                  "did you mean --config?",
		"--brokers h topic list":                 "did you mean --bootstrap-servers?",
		"-b h cluster status":                    "did you mean --admin-addr?",
		"group seek billing --to start":          "did you mean millrace group reset-offsets?",
		"consme a --from start":                  `did you mean "consume"?`,
		"completion tcsh":                        `has no "tcsh"`,
		"--node-id x standalone":                 "--node-id",
		"quota list --user a --default-user":     "default-user",
		"mirror start old --topics --dry-run":    "nothing was done",
		"group reset-offsets g --to-earliest":    "did you mean --to?",
		"consume a --isolation-level read_commi": "did you mean --read-committed?",
	} {
		if _, err := execute(t.Context(), newRootCommand(), strings.Fields(typed)); !cli.IsUsage(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", typed, err)
		}
	}
}

func TestHintsNameCommandsAndFlagsThatExist(t *testing.T) {
	root, names := newRootCommand(), map[string]bool{}
	var collect func(cmd *cobra.Command)
	collect = func(cmd *cobra.Command) {
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { names[f.Name] = true })
		for _, sub := range cmd.Commands() {
			collect(sub)
		}
	}
	collect(root)
	for other, ours := range otherFlags {
		if slices.ContainsFunc(ours, func(name string) bool { return !names[name] }) {
			t.Errorf("%s is explained with %v", other, ours)
		}
	}
	for other, ours := range cli.OtherCommands {
		if cmd, _, _ := root.Find(strings.Fields(ours)); cmd.HasSubCommands() {
			t.Errorf("%s is explained with %s", other, ours)
		}
	}
	for path, rules := range idleRules {
		cmd, _, _ := root.Find(strings.Fields(strings.TrimPrefix(path, "millrace")))
		for _, r := range rules {
			for condition := range strings.FieldsSeq(r.flags + " " + r.with + " " + r.without) {
				if name, _, _ := strings.Cut(condition, "="); cli.NameOf(cmd) != path || cmd.Flag(name) == nil {
					t.Errorf("%s has no --%s", path, name)
				}
			}
		}
	}
}

func TestFlagsWithoutEffectAreNamed(t *testing.T) {
	for typed, want := range map[string]string{
		"bench --raw --threads 2 --rate 5 -c 2":    "",
		"bench --threads 2":                        "note: --threads has no effect without --raw\n",
		"bench -m consume --threads 2":             "note: --threads has no effect with --mode=consume\n",
		"bench --idempotent --inflight 2":          "note: --inflight has no effect with --idempotent\n",
		"cluster drain 1 --undo --force":           "note: --force has no effect with --undo\n",
		"--certs c standalone":                     "note: --certs has no effect without --secure\n",
		"user add a --certs c --librdkafka-file f": "",
	} {
		var notices strings.Builder
		root, args := newRootCommand(), strings.Fields(typed)
		must.Get(commandline.Read(root, args)).Command.RunE = func(*cobra.Command, []string) error { return nil }
		root.SetErr(&notices)
		if _, err := execute(t.Context(), root, args); err != nil || notices.String() != want {
			t.Errorf("%s: %v, %q", typed, err, &notices)
		}
	}
}
