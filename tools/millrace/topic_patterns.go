package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"millrace/raft"
)

// patternsHelp describes the patterns of topics, which are those of millrace mirror.
const patternsHelp = `A TOPIC may be a pattern in quotes, with * and ?, or !pattern to exclude topics. The last one that matches decides.`

// isPattern reports whether an argument is a pattern. No topic has these characters in its name.
func isPattern(text string) bool { return strings.ContainsAny(text, "*?!") }

// matchTopics returns those of some topics that names and patterns select. A notice names each one that matches no topic.
func matchTopics(patterns, topics []string, notices io.Writer) []string {
	for _, p := range patterns {
		p = strings.TrimPrefix(p, "!")
		if slices.ContainsFunc(topics, func(topic string) bool { return raft.MatchTopic([]string{p}, topic) }) {
			continue
		}
		hint := suggestion(p, topics)
		if strings.Contains(p, ".*") || strings.ContainsAny(p, "^$+|") {
			hint = "; a pattern has * and ?, and is not a regular expression"
		}
		notef(notices, "no topic matches %s%s", p, hint)
	}
	return slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return !raft.MatchTopic(patterns, topic) })
}

// expandTopics replaces the patterns among some arguments by the topics that they select now. It keeps the names of topics that do
// not exist, which the command then treats as it does without patterns.
func expandTopics(ctx context.Context, admin *kadm.Client, args []string, notices io.Writer) ([]string, error) {
	if !slices.ContainsFunc(args, isPattern) {
		return args, nil
	}
	listed, err := admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return nil, err
	}
	names := slices.DeleteFunc(slices.Clone(args), isPattern)
	known := slices.Compact(slices.Sorted(slices.Values(append(names, listed.Names()...))))
	topics := matchTopics(args, known, notices)
	if len(topics) == 0 {
		return nil, fmt.Errorf("%s selects no topic", strings.Join(args, " "))
	}
	return topics, nil
}
