package records

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"

	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/command/selection"
	"millrace/tools/millrace/internal/schemas"
)

// The client file, the patterns and a group's committed offsets have a say in what consume reads, besides its flags.

// followSettings applies isolation.level of the client file unless --read-committed is given, and names the settings that are
// not used. It does not follow group.id, since a look at some records must not move the offsets of an application.
// ofRegistry names the settings of the file that are left to the schema registry.
func (c *consumer) followSettings(o *connect.ClientOptions, flags *pflag.FlagSet, ofRegistry []string) error {
	if err := o.ReadSettings(); err != nil {
		return err
	}
	instead := map[string]string{}
	for name := range o.Properties {
		if schemas.IsSetting(name) {
			instead[name] = "--schema-registry-config"
		}
	}
	if c.share != "" {
		instead["isolation.level"], instead["auto.offset.reset"] = "the group's share.isolation.level", "the group's share.auto.offset.reset"
		o.NoteUnusedSettings(instead, ofRegistry...)
		return nil
	}
	switch level := strings.ToLower(strings.TrimSpace(o.Properties["isolation.level"])); {
	case flags.Changed("read-committed"), level == "", level == "read_uncommitted":
	case level == "read_committed":
		c.committed = true
	default:
		return cli.Usagef("isolation.level=%.50s in %s: write read_committed or read_uncommitted", level, o.ConfigFile)
	}
	instead["group.id"], instead["auto.offset.reset"] = "--group", "--from"
	o.NoteUnusedSettings(instead, append(ofRegistry, "isolation.level")...)
	return nil
}

// expandPatterns replaces the patterns among the topics by the topics that exist now.
func (c *consumer) expandPatterns(ctx context.Context, o *connect.ClientOptions) error {
	if c.named = slices.DeleteFunc(slices.Clone(c.topics), selection.IsPattern); len(c.named) == len(c.topics) {
		return nil
	}
	return o.Admin(ctx, func(ctx context.Context, admin *kadm.Client) (err error) {
		if c.topics, err = selection.ExpandTopics(ctx, admin, c.topics, c.notices); err == nil && !c.exitAtEnd {
			cli.Notef(c.notices, "reading %s; topics that are created later are not read", cli.SomeOf(c.topics))
		}
		return err
	})
}

// noteCommittedOffsets says that a --from on the command line does not apply where the group has committed.
func (c *consumer) noteCommittedOffsets(ctx context.Context, admin *kadm.Client) {
	if !c.fromGiven {
		return
	}
	committed, _ := admin.FetchOffsets(ctx, c.group) // joining the group reports the error
	n := 0
	committed.Each(func(o kadm.OffsetResponse) {
		if o.At >= 0 && slices.Contains(c.topics, o.Topic) {
			n++
		}
	})
	if n > 0 {
		cli.Notef(c.notices, "%s continues at its committed offsets in %s, and not at the %s: millrace group reset-offsets %s --to %[3]s moves it",
			c.group, cli.NumberOf(n, "partition"), c.from, cli.Quoted(c.group))
	}
}
