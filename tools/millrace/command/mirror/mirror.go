package mirror

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/protocol/mirrorapi"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
)

// mirrorClient sends the requests of the mirror commands.
type mirrorClient struct {
	connect.OperatorClient
	asJSON bool
}

// NewCommand returns the command millrace mirror.
func NewCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "mirror", GroupID: cli.GroupMigration, Short: "Copy a running Kafka cluster with the same offsets, and switch over", RunE: cli.NeedSubcommand,
		Long: `Copy topics and groups from a running cluster, the source, with the same offsets. The source is Apache Kafka 2.3 or newer, or
Millrace. Copied topics can be read at once. They take writes after millrace mirror promote.

On a broker's machine these commands use admin.sock in the data directory. Elsewhere, pass --bootstrap-servers and --command-config.`,
	}
	c := new(mirrorClient)
	c.Register(cmd)
	c.Allow(mirrorapi.Timeout + 10*time.Second)
	cmd.PersistentFlags().BoolVar(&c.asJSON, "json", false, "print JSON")
	cmd.AddCommand(newMirrorStart(c), newMirrorStatus(c), newMirrorPromote(c), newMirrorStop(c))
	c.addCompletions(cmd)
	return cmd
}

func (c *mirrorClient) call(ctx context.Context, req mirrorapi.Request) (resp mirrorapi.Response, err error) {
	err = c.Request(ctx, func(ctx context.Context, r kmsg.Requestor) error {
		resp, err = mirrorapi.Call(ctx, r, req)
		return err
	})
	if err != nil && resp.Error != "" {
		err = Refusal(resp.Error)
	}
	return resp, err
}

// Refusal is the broker's reason, which may quote the source.
type Refusal string

func (r Refusal) Error() string {
	lines := strings.Split(string(r), "\n")
	for i := range lines {
		lines[i] = cli.WithoutControls(lines[i])
	}
	return strings.Join(lines, "\n")
}

func newMirrorStop(c *mirrorClient) *cobra.Command {
	return &cobra.Command{
		Use: "stop NAME", Short: "End a mirror, and forget its credentials", Args: cli.Exactly(1),
		Long: `End a mirror: nothing is copied, forwarded or watched any more, and the brokers forget the source's credentials. No topic is
deleted. Topics that were not promoted stay read-only.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			resp, err := c.call(cmd.Context(), mirrorapi.Request{Mirror: args[0], Stop: &mirrorapi.Stop{}})
			if err != nil {
				return err
			}
			w := cmd.OutOrStdout()
			if c.asJSON {
				return cli.WriteJSON(w, resp.Stopped)
			}
			fmt.Fprintf(w, "The mirror %s is stopped.\n", args[0])
			if left := resp.Stopped.ReadOnly; len(left) > 0 {
				writeProblems(w, []mirrorapi.Problem{{
					Text: "Not promoted, and still read-only: " + cli.SomeOf(left) + ".",
					Next: fmt.Sprintf("To go on copying: millrace mirror start %[1]s, with --from-config if it had one. Then millrace mirror promote %[1]s makes them writable", cli.Quoted(args[0])),
				}})
			}
			writeLeftBehind(w, resp.Stopped.LeftBehind)
			return nil
		},
	}
}

func writeProblems(w io.Writer, problems []mirrorapi.Problem) {
	for _, p := range problems {
		fmt.Fprintf(w, "! %s\n", cli.WithoutControls(p.Text))
		if p.Next != "" {
			fmt.Fprintf(w, "  %s\n", cli.WithoutControls(p.Next))
		}
	}
}

func writeLeftBehind(w io.Writer, problems []mirrorapi.Problem) {
	if len(problems) > 0 {
		fmt.Fprintln(w, "Left behind:")
		writeProblems(w, problems)
	}
}

// addCompletions lets the shell offer the names of mirrors, and of the topics that are not promoted yet.
func (c *mirrorClient) addCompletions(cmd *cobra.Command) {
	completion := func(names func(*mirrorapi.Status) []string) cobra.CompletionFunc {
		return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			return cli.Offer(cmd, nil, typed, func(ctx context.Context) (all []string) {
				resp, _ := c.call(ctx, mirrorapi.Request{Mirror: strings.Join(args, ""), Status: &mirrorapi.Inquiry{}})
				for i := range resp.Mirrors {
					all = append(all, names(&resp.Mirrors[i])...)
				}
				return all
			}), cobra.ShellCompDirectiveNoFileComp
		}
	}
	mirrors := completion(func(m *mirrorapi.Status) []string { return []string{m.Name} })
	topics := completion(func(m *mirrorapi.Status) (names []string) {
		for _, t := range m.Topics {
			if t.State != mirrorapi.Switched {
				names = append(names, t.Name)
			}
		}
		return names
	})
	for _, sub := range cmd.Commands() {
		sub.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return mirrors(cmd, args, typed)
		}
		_ = sub.RegisterFlagCompletionFunc("topics", topics) // fails for the commands without that flag
	}
}
