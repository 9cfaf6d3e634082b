package settings

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/config"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/internal/permitted"
	"millrace/tools/millrace/internal/retention"
	"millrace/tools/millrace/units"
)

// ParseSetting reads key=value. It converts a value with a unit to the number that brokers take, and prints that number.
func ParseSetting(text string, notices io.Writer) (key, value string, err error) {
	key, typed, ok := strings.Cut(text, "=")
	if !ok {
		return "", "", cli.Usagef("%q is not a setting: write key=value", text)
	}
	if value, err = units.Setting(key, typed); err != nil {
		return "", "", fmt.Errorf("%s: %w", key, err) // the exit code is that of a value that the broker rejects
	}
	if value != typed {
		cli.Notef(notices, "%s is sent as %s", text, value)
	} else {
		noteForgottenUnit(notices, key, value)
	}
	return key, value, nil
}

// noteForgottenUnit prints a notice for a retention that is probably meant as days, seconds or gigabytes.
func noteForgottenUnit(notices io.Writer, key, value string) {
	n, err := strconv.Atoi(value)
	if err != nil || n <= 0 {
		return
	}
	switch name := strings.TrimPrefix(key, "log."); {
	case name == "retention.ms" && n%3600 == 0 && n%60_000 != 0: // whole hours as seconds, and no whole minutes as milliseconds
		cli.Notef(notices, "%s=%d is %s; for %s write %[2]ds", key, n, retention.Millis(int64(n)), retention.Millis(int64(n)*1000))
	case n >= 1000:
	case name == "retention.ms":
		cli.Notef(notices, "%s=%d is %s, so records are deleted almost at once; for days write %[2]dd", key, n, cli.NumberOf(n, "millisecond"))
	case name == "retention.bytes":
		cli.Notef(notices, "%s=%d is %s, so almost all records are deleted; for gigabytes write %[2]dGB", key, n, cli.NumberOf(n, "byte"))
	}
}

// noteDroppedLetters says that the changes of a group's settings name a dead-letter topic that brokers do not write to.
func noteDroppedLetters(ctx context.Context, client *kgo.Client, w io.Writer, changes []change) {
	i := slices.IndexFunc(changes, func(c change) bool { return c.Name == config.DeadLetterTopic && cli.WordsOf(c.Value) != "" })
	if i < 0 {
		return
	}
	topic := *changes[i].Value
	const authorizer = "authorizer.class.name"
	var rules map[string]string
	if permitted.OnCluster(ctx, client, kmsg.ACLOperationDescribeConfigs) {
		rules, _ = connect.BrokerSettings(ctx, client, config.DeadLetterPrefix, config.CreatesDeadLetterTopics, authorizer) // without them there are fewer notices
	}
	unlisted := len(connect.UnlistedTopics(ctx, client, []string{topic})) > 0
	switch prefix := rules[config.DeadLetterPrefix]; {
	case !strings.HasPrefix(topic, prefix):
		cli.Notef(w, "dead letters will be dropped: the name %s does not begin with %s (%s)", topic, prefix, config.DeadLetterPrefix)
	case unlisted && rules[config.CreatesDeadLetterTopics] != "false":
	case unlisted && rules[authorizer] != "":
		cli.Notef(w, "dead letters may be dropped: there is no topic %s, or you may not describe it", topic)
	case unlisted:
		cli.Notef(w, "dead letters will be dropped: there is no topic %s", topic)
	case connect.TopicSettings(ctx, client, topic, config.TakesDeadLetters)[config.TakesDeadLetters] == "false":
		cli.Notef(w, "dead letters will be dropped: topic %s lacks %s=true", topic, config.TakesDeadLetters)
	}
}
