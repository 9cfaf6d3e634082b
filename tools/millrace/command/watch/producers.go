package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/monitor/producers"
	"millrace/broker/security/auth"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
)

// NewProducersCommand returns the command millrace producers.
func NewProducersCommand() *cobra.Command {
	c := new(connect.OperatorClient)
	duration := cli.Seconds(5 * time.Second)
	var asJSON bool
	cmd := &cobra.Command{
		Use: "producers [TOPIC...]", GroupID: cli.GroupMigration, Short: "Watch the producers, and say what would make each faster",
		Long: `Watch the producers of a running cluster for some seconds. For each client and topic the command shows the rate, the size
of the batches, the requests in flight, the codec, acks and idempotence. Then it names the one change that would help most, in the
words of the client's library. If that depends on something that a broker cannot see, such as whether callers wait for their
records, it names both cases. It exits with 1 if a node could not be watched.

On a broker's machine the command uses admin.sock in the data directory. Elsewhere, pass --bootstrap-servers; with an
authorizer it then needs the permission Alter on the cluster, because it shows the names of all topics, users and clients.`,
		Example: "  millrace producers\n  millrace producers orders --duration 30 -b broker1:9092",
		RunE: func(cmd *cobra.Command, topics []string) error {
			if err := producers.CheckLength(time.Duration(duration)); err != nil {
				return cli.Usage(fmt.Errorf("--duration: %w", err))
			}
			report, err := watchProducers(cmd.Context(), c, time.Duration(duration))
			if err != nil {
				return err
			}
			if len(topics) > 0 {
				report.Producers = slices.DeleteFunc(report.Producers, func(p producers.Producer) bool { return !slices.Contains(topics, p.Topic) })
			}
			if asJSON {
				err = cli.WriteJSON(cmd.OutOrStdout(), report)
			} else {
				err = writeProducers(cmd.OutOrStdout(), report, topics)
			}
			if report.UnlistedBatches > 0 {
				cli.Notef(cmd.ErrOrStderr(), "there are too many producers to list all: %d batches are not included", report.UnlistedBatches)
			}
			if err == nil && len(report.Missing) > 0 {
				err = errors.New(strings.Join(report.Missing, "; "))
			}
			return err
		},
	}
	c.Register(cmd)
	cmd.Flags().VarP(&duration, "duration", "d", "how long to watch, at most a minute")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func watchProducers(ctx context.Context, c *connect.OperatorClient, length time.Duration) (report *producers.Report, err error) {
	c.Timeout, c.Slow = c.Timeout+cli.Seconds(length), true // the response comes after the window
	err = c.Request(ctx, func(ctx context.Context, r kmsg.Requestor) error {
		report, err = producers.Call(ctx, r, length)
		return err
	})
	return report, err
}

func writeProducers(w io.Writer, r *producers.Report, topics []string) error {
	if len(r.Producers) == 0 {
		cli.Linef(w, "No producer wrote to %s in %.1f s.", cmp.Or(cli.SomeOf(topics), "the cluster"), r.Seconds)
		return nil
	}
	t := cli.NewTable("#", "CLIENT", "HOST", "LIBRARY", "TOPIC", "RECORDS/S", "MB/S", "RECORDS/BATCH", "BYTES/BATCH", "IN FLIGHT", "CODEC", "ACKS", "IDEMPOTENT")
	for i := range r.Producers {
		p := &r.Producers[i]
		from := p.Host
		if p.User != auth.Anonymous.Name {
			from = p.User + "@" + p.Host
		}
		t.Row(i+1, p.ClientID, from, string(p.Library), p.Topic, figure(p.RecordsPerSecond), fmt.Sprintf("%.2f", p.BytesPerSecond/1e6), figure(p.RecordsPerBatch),
			fmt.Sprintf("%.0f", p.BytesPerBatch), p.InFlightMax, p.Codec, p.Acks, map[bool]string{true: "yes", false: "no"}[p.Idempotent])
	}
	if err := t.Write(w, false); err != nil {
		return err
	}
	for i := range r.Producers {
		fmt.Fprintln(w)
		writeAdvice(w, i+1, &r.Producers[i].Advice)
	}
	return nil
}

func writeAdvice(w io.Writer, row int, a *producers.Advice) {
	cli.Linef(w, "%-3d%s", row, a.Reason)
	switch {
	case a.Ways[0].If != "":
		for _, way := range a.Ways {
			cli.Linef(w, "   If %s:", way.If)
			if way.Change == "" {
				cli.Linef(w, "     Change nothing.")
			} else {
				cli.Linef(w, "     Change: %s", way.Change)
			}
		}
	case a.Change != "":
		cli.Linef(w, "   Change: %s", a.Change)
	}
	if a.Safer != "" {
		cli.Linef(w, "   Safer, but can be slower: %s", a.Safer)
	}
}

// figure prints a small number with one decimal, and a large one without.
func figure(n float64) string {
	if n < 10 {
		return fmt.Sprintf("%.1f", n)
	}
	return fmt.Sprintf("%.0f", n)
}
