package main

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/config"
	"millrace/broker/config/clientconfig"
	"millrace/tools/millrace/internal/permitted"
)

// notef prints a notice: one line about something that may be a mistake. A notice changes neither what a command does nor
// its exit code, and it is left out when the client lacks the permission to find out.
func notef(w io.Writer, format string, args ...any) {
	linef(w, "note: "+format, args...)
}

// missingTopics returns those of some topics that do not exist. It is for topics that the command needs, and so may describe.
func missingTopics(ctx context.Context, r kmsg.Requestor, topics []string) (missing []string) {
	if len(topics) == 0 {
		return nil
	}
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = &name
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, r)
	if err != nil {
		return nil
	}
	for _, t := range resp.Topics {
		if t.Topic != nil && t.ErrorCode == kerr.UnknownTopicOrPartition.Code {
			missing = append(missing, *t.Topic)
		}
	}
	return missing
}

// unlistedTopics returns those of some topics that do not exist, or that the client may not describe. Unlike missingTopics, it does
// not name them to the broker, which would record a denial.
func unlistedTopics(ctx context.Context, r kmsg.Requestor, topics []string) []string {
	if len(topics) == 0 {
		return nil
	}
	all, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, r)
	if err != nil {
		return nil
	}
	listed := map[string]bool{}
	for _, t := range all.Topics {
		listed[wordsOf(t.Topic)] = true
	}
	return slices.DeleteFunc(slices.Clone(topics), func(name string) bool { return listed[name] })
}

// noteUnknownTopics names the topics of new ACLs that the client does not find. Only over the socket is it sure to see all.
func noteUnknownTopics(ctx context.Context, r kmsg.Requestor, w io.Writer, topics []string, overSocket bool) {
	if overSocket {
		for _, topic := range missingTopics(ctx, r, topics) {
			notef(w, "there is no topic %s yet", topic)
		}
		return
	}
	for _, topic := range unlistedTopics(ctx, r, topics) {
		notef(w, "there is no topic %s yet, or you may not describe it", topic)
	}
}

// noteMissingTopics names the topics that a member of a group would wait for.
func noteMissingTopics(ctx context.Context, o *clientOptions, r kmsg.Requestor, w io.Writer, topics []string) {
	ctx, cancel := o.within(ctx)
	defer cancel()
	for _, topic := range missingTopics(ctx, r, topics) {
		notef(w, "there is no topic %s: waiting for it to be created", topic)
	}
}

// noteNewGroup says that a group does not exist, and what follows from that.
func noteNewGroup(ctx context.Context, admin *kadm.Client, w io.Writer, group, consequence string) {
	groups, err := admin.ListGroups(ctx)
	if _, exists := groups[group]; err == nil && !exists {
		notef(w, "there is no group %s, so %s%s", group, consequence, suggestion(group, groups.Groups()))
	}
}

// noteDroppedLetters says that the changes of a group's settings name a dead-letter topic that brokers do not write to.
func noteDroppedLetters(ctx context.Context, client *kgo.Client, w io.Writer, changes []change) {
	i := slices.IndexFunc(changes, func(c change) bool { return c.Name == config.DeadLetterTopic && wordsOf(c.Value) != "" })
	if i < 0 {
		return
	}
	topic := *changes[i].Value
	const authorizer = "authorizer.class.name"
	var rules map[string]string
	if permitted.OnCluster(ctx, client, kmsg.ACLOperationDescribeConfigs) {
		rules, _ = brokerSettings(ctx, client, config.DeadLetterPrefix, config.CreatesDeadLetterTopics, authorizer) // without them there are fewer notices
	}
	unlisted := len(unlistedTopics(ctx, client, []string{topic})) > 0
	switch prefix := rules[config.DeadLetterPrefix]; {
	case !strings.HasPrefix(topic, prefix):
		notef(w, "dead letters will be dropped: the name %s does not begin with %s (%s)", topic, prefix, config.DeadLetterPrefix)
	case unlisted && rules[config.CreatesDeadLetterTopics] != "false":
	case unlisted && rules[authorizer] != "":
		notef(w, "dead letters may be dropped: there is no topic %s, or you may not describe it", topic)
	case unlisted:
		notef(w, "dead letters will be dropped: there is no topic %s", topic)
	case topicSettings(ctx, client, topic, config.TakesDeadLetters)[config.TakesDeadLetters] == "false":
		notef(w, "dead letters will be dropped: topic %s lacks %s=true", topic, config.TakesDeadLetters)
	}
}

// noteUnknownUser says that a name, with or without "User:", is none of the cluster's SCRAM users. Such a name can still be
// right: certificates, tokens and JAAS settings name users, too.
func noteUnknownUser(ctx context.Context, r kmsg.Requestor, w io.Writer, user string) {
	name := strings.TrimPrefix(user, "User:")
	if name == "" || name == "*" || name == clientconfig.Anonymous || strings.Contains(name, "=") { // the last is the subject of a certificate
		return
	}
	if !permitted.OnCluster(ctx, r, kmsg.ACLOperationDescribe) {
		return
	}
	users, err := describeUsers(ctx, r)
	if err != nil {
		return
	}
	var names []string
	for _, u := range users {
		if u.User == name {
			return
		}
		names = append(names, u.User)
	}
	notef(w, "millrace user list has no user %s%s", name, suggestion(name, names))
}

// suggestion returns the end of a sentence that proposes the nearest of some names, or nothing if none is near.
func suggestion(name string, names []string) string {
	if near := config.Nearest(name, names); near != "" {
		return "; did you mean " + near + "?"
	}
	return ""
}
