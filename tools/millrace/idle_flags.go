package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"millrace/tools/millrace/cli"
)

// idleRule says when some flags have no effect. A condition is the name of a flag that is given, or NAME=VALUE.
type idleRule struct {
	flags   string // separated by spaces, as are the conditions
	with    string // one of these conditions must hold, unless there is none
	without string // none of these conditions may hold
}

// idleRules are the combinations of flags that commands accept although they ignore a part, by the commands' paths. Read-only.
var idleRules = map[string][]idleRule{
	"millrace":     {{flags: "certs", without: "secure"}},
	"standalone":   {{flags: "certs", without: "secure"}},
	"raft-cluster": {{flags: "certs", without: "secure"}},
	"bench": {
		{flags: "warmup concurrency clients stream rate message-size json-values keys acks linger batch inflight idempotent compression threads drain replication-factor", with: "mode=consume"},
		{flags: "consumers", with: "mode=produce"},
		{flags: "threads", without: "raw"},
		{flags: "linger", with: "raw"},
		{flags: "inflight", with: "idempotent", without: "raw"},
		{flags: "concurrency", with: "rate", without: "raw"},
	},
	"topic reassign":      {{flags: "interval", without: "wait"}, {flags: "json", with: "replicas cancel"}},
	"cluster balance":     {{flags: "no-wait interval", with: "dry-run stop"}, idleInterval},
	"cluster drain":       {{flags: "force no-wait interval", with: "undo"}, idleInterval},
	"cluster maintenance": {{flags: "no-wait interval", with: "undo"}, idleInterval},
	"cluster set-rf":      {idleInterval},
	"cluster verify":      {{flags: "rate", with: "cancel"}, idleInterval},
	"disk empty":          {{flags: "force no-wait interval", with: "undo"}, idleInterval},
	"log dump":            {{flags: "from", without: "topic records wal"}},
	"mirror status":       {{flags: "partitions", with: "offsets", without: "json"}},
	"user add":            {{flags: "certs", without: "client-file librdkafka-file"}},
	"user password":       {{flags: "certs", without: "client-file librdkafka-file"}},
}

var idleInterval = idleRule{flags: "interval", with: "no-wait"}

// noteIdleFlags prints a notice for each flag of the command line that has no effect. It must be called after the variables are read.
func noteIdleFlags(cmd *cobra.Command) {
	var noted []string
	for _, rule := range idleRules[cli.NameOf(cmd)] {
		reason := rule.reason(cmd)
		for name := range strings.FieldsSeq(rule.flags) {
			f := cmd.Flags().Lookup(name) // a test checks that it exists
			if reason != "" && f.Changed && f.Annotations[cli.AnnotationFromVariable] == nil && !slices.Contains(noted, name) {
				cli.Notef(cmd.ErrOrStderr(), "--%s has no effect %s", name, reason)
				noted = append(noted, name)
			}
		}
	}
}

// reason returns the words for the conditions of the rule, or nothing if they do not hold.
func (r idleRule) reason(cmd *cobra.Command) string {
	holds := func(condition string) bool {
		name, value, exact := strings.Cut(condition, "=")
		f := cmd.Flags().Lookup(name)
		if exact {
			return f.Value.String() == value
		}
		return f.Value.String() != f.DefValue
	}
	with, without := strings.Fields(r.with), strings.Fields(r.without)
	switch i := slices.IndexFunc(with, holds); {
	case slices.ContainsFunc(without, holds):
		return ""
	case i >= 0:
		return "with --" + with[i]
	case len(with) == 0:
		return "without --" + strings.Join(without, " or --")
	}
	return ""
}
