package connect

import (
	"context"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/tools/millrace/cli"
)

// MissingTopics returns those of some topics that do not exist. It is for topics that the command needs, and so may describe.
func MissingTopics(ctx context.Context, r kmsg.Requestor, topics []string) (missing []string) {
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

// UnlistedTopics returns those of some topics that do not exist, or that the client may not describe. Unlike missingTopics, it does
// not name them to the broker, which would record a denial.
func UnlistedTopics(ctx context.Context, r kmsg.Requestor, topics []string) []string {
	if len(topics) == 0 {
		return nil
	}
	all, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, r)
	if err != nil {
		return nil
	}
	listed := map[string]bool{}
	for _, t := range all.Topics {
		listed[cli.WordsOf(t.Topic)] = true
	}
	return slices.DeleteFunc(slices.Clone(topics), func(name string) bool { return listed[name] })
}

// NoteMissingTopics names the topics that a member of a group would wait for.
func NoteMissingTopics(ctx context.Context, o *ClientOptions, r kmsg.Requestor, w io.Writer, topics []string) {
	ctx, cancel := o.Within(ctx)
	defer cancel()
	for _, topic := range MissingTopics(ctx, r, topics) {
		cli.Notef(w, "there is no topic %s: waiting for it to be created", topic)
	}
}

// NoteNewGroup says that a group does not exist, and what follows from that.
func NoteNewGroup(ctx context.Context, admin *kadm.Client, w io.Writer, group, consequence string) {
	groups, err := admin.ListGroups(ctx)
	if _, exists := groups[group]; err == nil && !exists {
		cli.Notef(w, "there is no group %s, so %s%s", group, consequence, cli.Suggestion(group, groups.Groups()))
	}
}
