package cluster

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"

	"millrace/broker/tier"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/units"
)

func newTierStatus(c *clusterClient) *cobra.Command {
	cmd := &cobra.Command{
		Use: "status [TOPIC...]", Short: "Show what is uploaded, the backlog and the last error", ValidArgsFunction: c.completeTiered,
		Long: `Show the tiered partitions. Clients can read from START to END. The leader's disk has the records from LOCAL START on, and the store
has those below STORE END. BACKLOG is what has yet to be uploaded, and AGE how long it has waited.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := c.tierStatus(cmd.Context(), args)
			if err != nil {
				return err
			}
			if c.asJSON {
				return cli.WriteJSON(cmd.OutOrStdout(), s)
			}
			return printTierStatus(cmd.OutOrStdout(), &s)
		},
	}
	c.json(cmd)
	return cmd
}

func (c *clusterClient) tierStatus(ctx context.Context, topics []string) (s tier.Status, err error) {
	err = c.do(ctx, http.MethodGet, "/tier?"+url.Values{"topic": topics}.Encode(), nil, &s)
	return s, err
}

// completeTiered offers the names of the tiered topics to the shell.
func (c *clusterClient) completeTiered(cmd *cobra.Command, given []string, typed string) (names []string, _ cobra.ShellCompDirective) {
	if cli.SetFromEnvironment(cmd) == nil {
		c.timeout = cli.Seconds(cli.CompletionTimeout)
		s, _ := c.tierStatus(cmd.Context(), nil)
		for _, p := range s.Partitions {
			if strings.HasPrefix(p.Topic, typed) && cli.PlainWord.MatchString(p.Topic) && !slices.Contains(given, p.Topic) {
				names = append(names, p.Topic)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names), cobra.ShellCompDirectiveNoFileComp
}

func printTierStatus(w io.Writer, s *tier.Status) error {
	fmt.Fprintf(w, "store: %s\n", oneLine(s.Store))
	if s.Stopped != "" {
		fmt.Fprintf(w, "uploads and deletions are stopped: %s\n", oneLine(s.Stopped))
	}
	if s.DeletionJobs > 0 {
		fmt.Fprintf(w, "the objects of %d deleted or no longer tiered topic(s) are being removed\n", s.DeletionJobs)
	}
	for _, topic := range slices.Sorted(maps.Keys(s.Missing)) {
		fmt.Fprintln(w, oneLine(describeMissing(topic, s.Missing[topic])))
	}
	for i := range s.Nodes {
		for _, problem := range tierProblems(&s.Nodes[i], s.Stopped) {
			fmt.Fprintf(w, "node %d: %s\n", s.Nodes[i].ID, oneLine(problem))
		}
	}
	if len(s.Partitions) == 0 {
		_, err := fmt.Fprintln(w, "no topic is tiered; to tier one: millrace config set topic:NAME remote.storage.enable=true")
		return err
	}
	t := cli.NewTable("TOPIC", "PARTITION", "LEADER", "START", "LOCAL START", "STORE END", "END", "STORED", "BACKLOG", "AGE", "NOTE")
	for _, p := range s.Partitions {
		var local, end, backlog, age any
		if p.LocalStart >= 0 {
			local, end, backlog = p.LocalStart, p.HighWatermark, units.FormatSize(p.BacklogBytes)
		}
		if p.BacklogBytes > 0 {
			age = (time.Duration(p.BacklogMillis) * time.Millisecond).Round(time.Second)
		}
		note := strings.Trim(p.Waiting+"; "+p.LastError, "; ")
		t.Row(p.Topic, p.Partition, p.Leader, p.Start, local, p.End, end, units.FormatSize(p.StoredBytes), backlog, age, oneLine(note))
	}
	fmt.Fprintln(w)
	return t.Write(w, false)
}

// tierProblems describes what is wrong on a node. stopped is the reason that was printed for the whole cluster.
func tierProblems(n *tier.NodeStatus, stopped string) (problems []string) {
	add := func(applies bool, format string, args ...any) {
		if applies {
			problems = append(problems, fmt.Sprintf(format, args...))
		}
	}
	add(n.Unreachable, "does not respond")
	add(n.NoStore, "was started without --tier")
	add(n.Stopped != "" && n.Stopped != stopped, "uploads and deletions are stopped: %s", n.Stopped)
	add(n.DamagedObjects > 0, "has found %d damaged object(s); run: millrace tier check --deep", n.DamagedObjects)
	add(n.LastError != "" && n.Failing, "the store fails (%s): %s", units.FormatTime(n.LastErrorAt), n.LastError)
	add(n.LastError != "" && !n.Failing, "last error (%s): %s", units.FormatTime(n.LastErrorAt), n.LastError)
	return problems
}

// oneLine replaces the control characters in text that comes from a store.
func oneLine(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsGraphic(r) {
			return ' '
		}
		return r
	}, text)
}
