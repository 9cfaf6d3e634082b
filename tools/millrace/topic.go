package main

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func newTopicCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "topic", GroupID: groupClient, Short: "Create, list, describe, grow, trim, move and delete topics", RunE: needSubcommand}
	o := new(clientOptions).register(cmd)
	cmd.AddCommand(newTopicCreate(o), newTopicList(o), newTopicDescribe(o), newTopicAddPartitions(o), newTopicTrim(o),
		newTopicReassign(o), newTopicElectLeader(o), newTopicDelete(o))
	return cmd
}

func newTopicCreate(o *clientOptions) *cobra.Command {
	var partitions int32
	var replicas int16
	var settings []string
	var ifNotExists bool
	cmd := &cobra.Command{
		Use: "create TOPIC...", Short: "Create topics", Args: atLeast(1),
		RunE: func(cmd *cobra.Command, topics []string) error {
			configs := map[string]*string{}
			for _, s := range settings {
				key, value, err := parseSetting(s, cmd.ErrOrStderr())
				if err != nil {
					return err
				}
				if before := configs[key]; before != nil && *before != value {
					notef(cmd.ErrOrStderr(), "--config has %s more than once, and only its last value is used", key)
				}
				configs[key] = &value
			}
			return o.admin(cmd.Context(), func(ctx context.Context, admin *kadm.Client) error {
				created, err := admin.CreateTopics(ctx, partitions, replicas, configs, topics...)
				if err != nil {
					return err
				}
				return each(topics, func(topic string) error {
					err := explain(created[topic].Err, created[topic].ErrMessage)
					if ifNotExists && errors.Is(err, kerr.TopicAlreadyExists) {
						if partitions != -1 || replicas != -1 || len(configs) > 0 {
							notef(cmd.ErrOrStderr(), "%s exists, and keeps its partitions, replicas and settings", topic)
						}
						return nil
					}
					if err == nil {
						linef(cmd.OutOrStdout(), "created %s", topic)
					}
					return err
				})
			})
		},
	}
	cmd.Flags().Int32VarP(&partitions, "partitions", "p", -1, "number of partitions (-1: the broker's default)")
	cmd.Flags().Int16VarP(&replicas, "replication-factor", "r", -1, "number of replicas (-1: the broker's default)")
	cmd.Flags().StringArrayVar(&settings, "config", nil, "topic setting `key=value`, such as retention.ms=7d or retention.bytes=1GB; may be repeated")
	cmd.Flags().BoolVar(&ifNotExists, "if-not-exists", false, "do not fail if the topic exists")
	return cmd
}

func newTopicList(o *clientOptions) *cobra.Command {
	var internal, asJSON bool
	cmd := &cobra.Command{
		Use: "list [TOPIC...]", Aliases: []string{"ls"}, Short: "List topics",
		Long:    "List all topics, or the named ones.\n" + patternsHelp,
		Example: "  millrace topic list 'orders-*' '!*-test'",
		RunE: func(cmd *cobra.Command, patterns []string) error {
			return o.admin(cmd.Context(), func(ctx context.Context, admin *kadm.Client) error {
				topics, err := admin.ListTopicsWithInternal(ctx)
				if err != nil {
					return err
				}
				t := newTable("TOPIC", "PARTITIONS", "REPLICAS")
				for _, name := range listedTopics(topics, patterns, internal, cmd.ErrOrStderr()) {
					t.row(name, len(topics[name].Partitions), topics[name].Partitions.NumReplicas())
				}
				return t.write(cmd.OutOrStdout(), asJSON)
			})
		},
	}
	cmd.Flags().BoolVar(&internal, "internal", false, "include internal topics")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// listedTopics returns the topics that topic list shows, in order.
func listedTopics(topics kadm.TopicDetails, patterns []string, internal bool, notices io.Writer) []string {
	names := slices.Sorted(maps.Keys(topics))
	if len(patterns) == 0 {
		return slices.DeleteFunc(names, func(name string) bool { return topics[name].IsInternal && !internal })
	}
	selected := matchTopics(patterns, names, notices)
	if internal && !slices.ContainsFunc(selected, func(name string) bool { return topics[name].IsInternal }) {
		notef(notices, "--internal adds nothing here: a pattern selects internal topics if it begins with two underscores")
	}
	return selected
}

func newTopicAddPartitions(o *clientOptions) *cobra.Command {
	var total int
	cmd := &cobra.Command{
		Use: "add-partitions TOPIC...", Short: "Raise the number of partitions", Args: atLeast(1),
		RunE: func(cmd *cobra.Command, topics []string) error {
			if total <= 0 {
				return usagef("--partitions N is missing: write the new total number of partitions")
			}
			return o.admin(cmd.Context(), func(ctx context.Context, admin *kadm.Client) error {
				done, err := admin.UpdatePartitions(ctx, total, topics...)
				if err != nil {
					return err
				}
				return each(topics, func(topic string) error {
					err := explain(done[topic].Err, done[topic].ErrMessage)
					if err == nil {
						linef(cmd.ErrOrStderr(), "%s has %s", topic, numberOf(total, "partition"))
					}
					return err
				})
			})
		},
	}
	cmd.Flags().IntVarP(&total, "partitions", "p", 0, "new total number of partitions")
	return cmd
}

// internalTopics says what the brokers keep in their own topics.
var internalTopics = map[string]string{
	"__consumer_offsets":  "the committed offsets and the state of all groups",
	"__transaction_state": "the state of all transactions",
	"__share_group_state": "the acknowledgements of all share groups", // on Apache Kafka
}

func newTopicDelete(o *clientOptions) *cobra.Command {
	var force, dry bool
	cmd := &cobra.Command{
		Use: "delete TOPIC...", Aliases: []string{"rm"}, Short: "Delete topics and their data", Args: atLeast(1),
		RunE: func(cmd *cobra.Command, topics []string) error {
			for _, topic := range topics {
				if isPattern(topic) {
					notef(cmd.ErrOrStderr(), "topic delete takes names, and no patterns: millrace topic list %s shows the names", quoted(topic))
				}
				if holds, internal := internalTopics[topic]; internal && !force {
					return usagef("%s holds %s, which would be lost: nothing was deleted; --force deletes it anyway", topic, holds)
				}
			}
			return o.client(cmd.Context(), func(ctx context.Context, client *kgo.Client) error {
				if dry {
					return previewDelete(ctx, client, cmd, topics)
				}
				deleted, err := kadm.NewClient(client).DeleteTopics(ctx, topics...)
				if err != nil {
					return err
				}
				return each(topics, func(topic string) error {
					err := explain(deleted[topic].Err, deleted[topic].ErrMessage)
					if err == nil {
						linef(cmd.OutOrStdout(), "deleted %s", topic)
					}
					return err
				})
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "also delete internal topics, such as __consumer_offsets")
	cmd.Flags().BoolVar(&dry, "dry-run", false, dryDeletionUsage)
	return cmd
}
