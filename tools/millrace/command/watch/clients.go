package watch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/monitor/clients"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
)

// clientsExplained is how many of the heaviest clients get a paragraph below the table.
const clientsExplained = 3

// NewClientsCommand returns the command millrace clients.
func NewClientsCommand() *cobra.Command {
	c := new(connect.OperatorClient)
	duration := cli.Seconds(5 * time.Second)
	var asJSON bool
	var top int
	cmd := &cobra.Command{
		Use: "clients [TOPIC...]", GroupID: cli.GroupMigration, Short: "Show who loads the cluster, and the quota that would limit each",
		SuggestFor: []string{"consumers", "readers", "top", "connections"},
		Long: `Watch all clients of a running cluster for some seconds, and list them, the busiest first. For this order, each request counts as
8 KiB of traffic. If you name topics, only their clients are listed.

DISK is the part of OUT that came from files or the object store. THROTTLED is the share of the time for which quotas delayed the
client, and HELD the share for which the broker delayed it in favour of other clients.

The command exits with 1 if a node could not be watched. Fenced nodes lead no partitions and are left out. The command connects
like millrace producers, and needs the same permission: Alter on the cluster.`,
		Example: "  millrace clients\n  millrace clients orders --duration 30 -b broker1:9092",
		RunE: func(cmd *cobra.Command, topics []string) error {
			if err := clients.CheckLength(time.Duration(duration)); err != nil {
				return cli.Usage(fmt.Errorf("--duration: %w", err))
			}
			if top < 1 {
				return cli.Usagef("--top must be at least 1")
			}
			report, err := watchClients(cmd.Context(), c, time.Duration(duration))
			if err != nil {
				return err
			}
			keepClientsOf(report, topics)
			if len(report.Clients) > top && (!asJSON || cmd.Flags().Changed("top")) {
				defer cli.Notef(cmd.ErrOrStderr(), "%d lighter clients are left out: --top shows more", len(report.Clients)-top)
				report.Clients = report.Clients[:top]
			}
			if asJSON {
				err = cli.WriteJSON(cmd.OutOrStdout(), report)
			} else {
				err = writeClients(cmd.OutOrStdout(), report, topics, c.TypedConnection())
			}
			if o := report.Others; o != nil {
				cli.Notef(cmd.ErrOrStderr(), "there are too many clients to list all: the lightest have %s requests/s, %.2f MB/s in and %.2f MB/s out together",
					figure(o.RequestsPerSecond), o.In/1e6, o.Out/1e6)
			}
			if err == nil && len(report.Missing) > 0 {
				err = errors.New(strings.Join(report.Missing, "; "))
			}
			return err
		},
	}
	c.Register(cmd)
	cmd.Flags().VarP(&duration, "duration", "d", "how long to watch, at most a minute")
	cmd.Flags().IntVar(&top, "top", 20, "how many clients to list; JSON has up to 500 without this flag")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func watchClients(ctx context.Context, c *connect.OperatorClient, length time.Duration) (report *clients.Report, err error) {
	c.Timeout, c.Slow = c.Timeout+cli.Seconds(length), true // the response comes after the window
	err = c.Request(ctx, func(ctx context.Context, r kmsg.Requestor) error {
		report, err = clients.Call(ctx, r, length)
		return err
	})
	return report, err
}

// keepClientsOf removes the clients that have not used any of the topics, if there are some.
func keepClientsOf(r *clients.Report, topics []string) {
	wanted := func(t clients.Topic) bool { return slices.Contains(topics, t.Name) }
	r.Clients = slices.DeleteFunc(r.Clients, func(c clients.Row) bool { return len(topics) > 0 && !slices.ContainsFunc(c.Topics, wanted) })
}

func writeClients(w io.Writer, r *clients.Report, topics []string, connection string) error {
	if len(r.Clients) == 0 {
		if len(topics) > 0 {
			cli.Linef(w, "No client wrote or read records of %s in %.1f s.", cli.SomeOf(topics), r.Seconds)
		} else {
			cli.Linef(w, "No client sent a request in %.1f s.", r.Seconds)
		}
		return nil
	}
	t := cli.NewTable("#", "CLIENT", "USER", "HOST", "TOPIC", "IN MB/S", "OUT MB/S", "DISK MB/S", "REQUESTS/S", "MOSTLY", "ERRORS/S", "THROTTLED", "HELD")
	for i := range r.Clients {
		c := &r.Clients[i]
		var topic, api string
		if len(c.Topics) > 0 {
			topic = c.Topics[0].Name
		}
		if len(c.Topics) > 1 {
			topic += ",..."
		}
		if len(c.Requests) > 0 {
			api = c.Requests[0].Name
		}
		t.Row(i+1, c.ClientID, c.User, c.Host, topic, megabytes(c.In), megabytes(c.Out), megabytes(c.Disk), figure(c.RequestsPerSecond), api,
			figure(c.ErrorsPerSecond), fmt.Sprintf("%.0f%%", 100*c.Throttled), fmt.Sprintf("%.0f%%", 100*c.HeldBack))
	}
	if err := t.Write(w, false); err != nil {
		return err
	}
	for i := range r.Clients {
		if c := &r.Clients[i]; i < clientsExplained || len(c.Errors) > 0 {
			fmt.Fprintln(w)
			explainClient(w, i+1, c, connection)
		}
	}
	return nil
}

func explainClient(w io.Writer, row int, c *clients.Row, connection string) {
	cli.Linef(w, "%-3dRequests/s: %s", row, frequencies(c.Requests))
	if len(c.Errors) > 0 {
		cli.Linef(w, "   Errors/s: %s", frequencies(c.Errors))
	}
	for _, t := range c.Topics {
		name := "Topic " + t.Name
		if t.Name == "" {
			name = "Other topics"
		}
		cli.Linef(w, "   %s: %s MB/s in, %s MB/s out, %s MB/s of that from the disk", name, megabytes(t.In), megabytes(t.Out), megabytes(t.Disk))
	}
	switch {
	case row > clientsExplained:
	case c.Quota == "":
		cli.Linef(w, "   No quota can limit it alone, because it has neither a user nor a client id.")
	default:
		cli.Linef(w, "   To limit it: %s%s", c.Quota, connection)
		if c.QuotaHosts > 1 {
			cli.Linef(w, "   Clients on %d hosts would share that quota.", c.QuotaHosts)
		}
	}
}

func megabytes(n float64) string { return fmt.Sprintf("%.2f", n/1e6) }

func frequencies(list []clients.Frequency) string {
	if len(list) == 0 {
		return "none"
	}
	var words []string
	for _, f := range list {
		words = append(words, f.Name+" "+figure(f.PerSecond))
	}
	return strings.Join(words, ", ")
}
