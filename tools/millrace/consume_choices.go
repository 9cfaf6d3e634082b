package main

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"

	"millrace/tools/millrace/internal/schemas"
)

// The client file, the patterns and a group's committed offsets have a say in what consume reads, besides its flags.

// followSettings applies isolation.level of the client file unless --read-committed is given, and names the settings that are
// not used. It does not follow group.id, since a look at some records must not move the offsets of an application.
// ofRegistry names the settings of the file that are left to the schema registry.
func (c *consumer) followSettings(o *clientOptions, flags *pflag.FlagSet, ofRegistry []string) error {
	if err := o.readSettings(); err != nil {
		return err
	}
	instead := map[string]string{}
	for name := range o.properties {
		if schemas.IsSetting(name) {
			instead[name] = "--schema-registry-config"
		}
	}
	if c.share != "" {
		instead["isolation.level"], instead["auto.offset.reset"] = "the group's share.isolation.level", "the group's share.auto.offset.reset"
		o.noteUnusedSettings(instead, ofRegistry...)
		return nil
	}
	switch level := strings.ToLower(strings.TrimSpace(o.properties["isolation.level"])); {
	case flags.Changed("read-committed"), level == "", level == "read_uncommitted":
	case level == "read_committed":
		c.committed = true
	default:
		return usagef("isolation.level=%.50s in %s: write read_committed or read_uncommitted", level, o.configFile)
	}
	instead["group.id"], instead["auto.offset.reset"] = "--group", "--from"
	o.noteUnusedSettings(instead, append(ofRegistry, "isolation.level")...)
	return nil
}

// expandPatterns replaces the patterns among the topics by the topics that exist now.
func (c *consumer) expandPatterns(ctx context.Context, o *clientOptions) error {
	if c.named = slices.DeleteFunc(slices.Clone(c.topics), isPattern); len(c.named) == len(c.topics) {
		return nil
	}
	return o.admin(ctx, func(ctx context.Context, admin *kadm.Client) (err error) {
		if c.topics, err = expandTopics(ctx, admin, c.topics, c.notices); err == nil && !c.exitAtEnd {
			notef(c.notices, "reading %s; topics that are created later are not read", someOf(c.topics))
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
		notef(c.notices, "%s continues at its committed offsets in %s, and not at the %s: millrace group reset-offsets %s --to %[3]s moves it",
			c.group, numberOf(n, "partition"), c.from, quoted(c.group))
	}
}
