package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func newGroupCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "group", GroupID: groupClient, Short: "List, describe and delete consumer groups, and reset their offsets", RunE: needSubcommand}
	o := new(clientOptions).register(cmd)
	cmd.AddCommand(newGroupList(o), newGroupDescribe(o), newGroupReset(o), newGroupDelete(o))
	return cmd
}

func newGroupList(o *clientOptions) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List consumer groups", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.admin(cmd.Context(), func(ctx context.Context, admin *kadm.Client) error {
				groups, err := admin.ListGroups(ctx)
				if err != nil {
					return err
				}
				kinds := map[string]string{}
				for _, kind := range []string{"consumer", "share", "streams"} {
					of, err := admin.ListGroupsByType(ctx, []string{kind})
					if err != nil {
						return err
					}
					for name := range of {
						kinds[name] = kind
					}
				}
				t := newTable("GROUP", "STATE", "PROTOCOL", "COORDINATOR", "TYPE")
				for _, g := range groups.Sorted() {
					t.row(g.Group, g.State, g.ProtocolType, g.Coordinator, cmp.Or(kinds[g.Group], "classic"))
				}
				return t.write(cmd.OutOrStdout(), asJSON)
			})
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func newGroupDescribe(o *clientOptions) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "describe GROUP...", Aliases: []string{"lag"}, Short: "Show committed offsets, lag and members", Args: atLeast(1),
		RunE: func(cmd *cobra.Command, names []string) error {
			return o.client(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				groups, failed, err := describeGroups(ctx, client, names)
				if err != nil {
					return err
				}
				t := newTable("GROUP", "STATE", "TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "MEMBER", "CLIENT", "HOST", "EPOCH", "TYPE")
				err = each(names, func(name string) error {
					if err := failed[name]; err != nil {
						return err
					}
					g := groups[name]
					for _, l := range g.lines {
						t.row(name, g.state, l.topic, l.partition, l.committed, l.end, l.lag, l.member, l.client, l.host, l.epoch, g.kind)
					}
					if len(g.lines) == 0 {
						t.row(name, g.state, nil, nil, nil, nil, nil, nil, nil, nil, nil, g.kind)
					}
					return nil
				})
				if err != nil && len(t.rows) == 0 {
					return err
				}
				return errors.Join(t.write(cmd.OutOrStdout(), asJSON), err)
			})
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func newGroupReset(o *clientOptions) *cobra.Command {
	var to string
	var topics []string
	var execute bool
	cmd := &cobra.Command{
		Use: "reset-offsets GROUP", Short: "Move a group's committed offsets (the group must have no members)", Args: exactly(1),
		Long: `Move the committed offsets of a group that has no members. Without --execute it only shows what it would do.

--to takes: start, end, an offset, +N or -N from where the group is, or a time (2026-01-31T12:00:00Z, @1769860800000 in
milliseconds, or 15m for a quarter of an hour ago). An offset that a partition does not have becomes its start or its end.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			group := args[0]
			return o.admin(cmd.Context(), func(ctx context.Context, admin *kadm.Client) error {
				moves, err := planReset(ctx, admin, group, topics, to, cmd.ErrOrStderr())
				if err != nil {
					return err
				}
				if execute {
					if err := moves.move(ctx, admin, group); err != nil {
						return fmt.Errorf("%s: %w (a group with members cannot be moved)", group, err)
					}
				}
				if err := moves.table.write(cmd.OutOrStdout(), false); err != nil {
					return err
				}
				if !execute {
					fmt.Fprintln(cmd.ErrOrStderr(), "nothing was changed: add --execute to do it")
				}
				return nil
			})
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "where to: start, end, an offset, +N, -N, a time or an age")
	cmd.Flags().StringSliceVar(&topics, "topic", nil, "topics (default: all that the group has committed)")
	cmd.Flags().BoolVar(&execute, "execute", false, "do it")
	_ = cmd.MarkFlagRequired("to") // fails only if there is no such flag
	return cmd
}

// resetPlan is what a reset would commit.
type resetPlan struct {
	share   bool // the group is a share group
	offsets kadm.Offsets
	table   *table
}

// planReset works out the new offsets. Each is kept between the partition's start and end.
func planReset(ctx context.Context, admin *kadm.Client, group string, topics []string, to string, notices io.Writer) (resetPlan, error) {
	committed, share, err := positions(ctx, admin, group)
	if err != nil {
		return resetPlan{}, fmt.Errorf("%s: %w", group, err)
	}
	if len(topics) == 0 {
		topics = slices.Sorted(maps.Keys(committed))
	}
	if len(topics) == 0 {
		return resetPlan{}, fmt.Errorf("%s has committed nothing: say which topics with --topic", group)
	}
	target, err := parseReset("--to", to, time.Now())
	if err != nil {
		return resetPlan{}, err
	}
	has, err := rangesOf(ctx, admin, target, topics)
	if err != nil {
		return resetPlan{}, err
	}
	plan := resetPlan{share: share, offsets: kadm.Offsets{}, table: newTable("TOPIC", "PARTITION", "FROM", "TO")}
	for _, topic := range topics {
		for p := int32(0); int(p) < len(has.ends[topic]); p++ {
			var from any
			current := has.starts[topic][p].Offset
			if c, ok := committed.Lookup(topic, p); ok && c.At >= 0 {
				from, current = c.At, c.At
			}
			at := has.find(topic, p, current)
			plan.offsets.AddOffset(topic, p, at, -1)
			plan.table.row(topic, p, from, at)
		}
	}
	if err := has.check(notices); err != nil {
		return resetPlan{}, err
	}
	if len(committed) == 0 && !share {
		noteNewGroup(ctx, admin, notices, group, "the reset creates it")
	}
	return plan, nil
}

func newGroupDelete(o *clientOptions) *cobra.Command {
	return &cobra.Command{
		Use: "delete GROUP...", Aliases: []string{"rm"}, Short: "Delete groups that have no members", Args: atLeast(1),
		RunE: func(cmd *cobra.Command, names []string) error {
			return o.admin(cmd.Context(), func(ctx context.Context, admin *kadm.Client) error {
				deleted, err := admin.DeleteGroups(ctx, names...)
				if err != nil {
					return err
				}
				return each(names, func(name string) error {
					err := deleted[name].Err
					if err == nil {
						fmt.Fprintf(cmd.OutOrStdout(), "deleted %s\n", name)
					}
					return err
				})
			})
		},
	}
}
