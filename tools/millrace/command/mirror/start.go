package mirror

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"millrace/broker/mirror/survey"
	"millrace/broker/protocol/mirrorapi"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/server"
	"millrace/tools/millrace/units"
)

// mirrorStart has the flags of millrace mirror start.
type mirrorStart struct {
	from, topics                        []string
	configFile, since, maxRate          string
	forward, access, acceptLoss, dryRun bool
}

func newMirrorStart(c *mirrorClient) *cobra.Command {
	o := new(mirrorStart)
	cmd := &cobra.Command{
		Use: "start NAME", Short: "Start, change or resume a mirror", Args: cli.Exactly(1),
		Long: `Start copying from a source. NAME is yours to choose. For a mirror that exists, the command changes what the flags name and
keeps the rest. The source may be a backup of this cluster that runs at other addresses: the mirror then restores --topics.

The command reads --from-config on this machine, with the keystore, truststore and keytab that the file names. The brokers store the
content of these files and never show it.`,
		Example: `  millrace mirror start old --from kafka1:9092 --dry-run
  millrace mirror start old --from kafka1:9092 --from-config client.properties --forward --access
  millrace mirror start old --topics 'orders*,!orders-test' --max-rate 50MB/s`,
		RunE: func(cmd *cobra.Command, args []string) error {
			start, err := o.request(cmd)
			if err != nil {
				return err
			}
			resp, err := c.call(cmd.Context(), mirrorapi.Request{Mirror: args[0], Start: start})
			switch {
			case err != nil:
				return err
			case c.asJSON:
				return cli.WriteJSON(cmd.OutOrStdout(), resp.Started)
			case o.dryRun:
				return writeSurvey(cmd.OutOrStdout(), resp.Started, o.access)
			}
			writeStarted(cmd.OutOrStdout(), args[0], resp.Started)
			return nil
		},
	}
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.StringSliceVar(&o.from, "from", nil, "brokers of the source, host:port separated by commas (default: bootstrap.servers of --from-config)")
	fs.StringVar(&o.configFile, "from-config", "", "`file` with Kafka's client settings for the source: TLS, and SASL with PLAIN, SCRAM, OAUTHBEARER or GSSAPI")
	fs.StringSliceVar(&o.topics, "topics", nil, "topics to copy: names with * and ?, or !name to exclude; a running mirror adds them (default: all but __* and those of Confluent's brokers)")
	fs.BoolVar(&o.forward, "forward", false, "send what producers write here to the source, so that they can move one by one")
	fs.BoolVar(&o.access, "access", false, "copy ACLs and quotas too")
	fs.StringVar(&o.since, "since", "", "copy from this `time` on (7d, 2026-01-31), or from a group's offset if that is earlier; ignored for compacted topics and those created later")
	fs.StringVar(&o.maxRate, "max-rate", "", "highest `rate` of the copy for all brokers together, such as 50MB/s; 0 removes the limit")
	fs.BoolVar(&o.acceptLoss, "accept-loss", false, "resume the stopped partitions of --topics, and drop the records that the source has lost")
	fs.BoolVar(&o.dryRun, "dry-run", false, "change nothing: show what would be copied, and what is in the way")
	return cmd
}

// request returns what the flags ask for. Flags that are not given stay empty.
func (o *mirrorStart) request(cmd *cobra.Command) (_ *mirrorapi.Start, err error) {
	s := &mirrorapi.Start{AcceptLoss: o.acceptLoss, DryRun: o.dryRun}
	given := cmd.Flags().Changed
	if s.Topics, err = topicPatterns(cmd, o.topics); err != nil {
		return nil, err
	}
	if err := o.readSource(s, given("from")); err != nil {
		return nil, err
	}
	if given("forward") {
		s.Forward = &o.forward
	}
	if given("access") {
		s.Access = &o.access
	}
	if given("since") {
		since, notice, err := units.Time(o.since, time.Now())
		if err != nil {
			return nil, cli.Usagef("--since: %w", err)
		}
		if notice != "" {
			cli.Notef(cmd.ErrOrStderr(), "%s", notice)
		}
		s.SinceMillis = new(since.UnixMilli())
	}
	if given("max-rate") {
		rate, err := units.Rate(o.maxRate)
		if err != nil {
			return nil, cli.Usagef("--max-rate: %w", err)
		}
		s.MaxRate = &rate
	}
	return s, nil
}

// readSource sets the addresses and the login of s.
func (o *mirrorStart) readSource(s *mirrorapi.Start, hasFrom bool) error {
	from := o.from
	if o.configFile != "" {
		settings, _, err := connect.ReadClientSettings("--from-config", o.configFile)
		if err != nil {
			return err
		}
		if s.Login, err = settings.Login(); err != nil {
			return cli.Usagef("--from-config %s: %w", o.configFile, err)
		}
		if !hasFrom {
			from = settings.Bootstrap
		}
	}
	for _, address := range from {
		if _, rest, hasProtocol := strings.Cut(address, "://"); hasProtocol { // as Kafka's clients accept it
			address = rest
		}
		if address = strings.TrimSpace(address); address == "" {
			continue
		}
		if _, _, err := net.SplitHostPort(address); err != nil {
			address = net.JoinHostPort(strings.Trim(address, "[]"), strconv.Itoa(server.DefaultKafkaPort))
		}
		s.From = append(s.From, address)
	}
	if hasFrom && len(s.From) == 0 {
		return cli.Usagef("--from is empty: write host:port")
	}
	return nil
}

// topicPatterns checks the value of --topics. An empty one, as from an unset variable, must not mean all topics.
func topicPatterns(cmd *cobra.Command, list []string) (patterns []string, err error) {
	for _, p := range list {
		if p = strings.TrimSpace(p); p != "" {
			patterns = append(patterns, p)
		}
	}
	if cmd.Flags().Changed("topics") && len(patterns) == 0 {
		return nil, cli.Usagef("--topics is empty: name topics, or leave the flag out for all")
	}
	return patterns, nil
}

func writeStarted(w io.Writer, name string, s *mirrorapi.Started) {
	for _, sentence := range s.Accepted {
		fmt.Fprintln(w, cli.WithoutControls(sentence))
	}
	fmt.Fprintf(w, "The mirror %s copies %s with %s. To follow it: millrace mirror status %s\n", name, cli.NumberOf(len(s.Topics), "topic"), cli.NumberOf(s.Partitions, "partition"), cli.Quoted(name))
	writeProblems(w, s.Problems)
}

func writeSurvey(w io.Writer, s *mirrorapi.Started, access bool) error {
	found := survey.Result{Bytes: -1}
	if len(s.Survey) > 0 {
		if err := json.Unmarshal(s.Survey, &found); err != nil {
			return fmt.Errorf("the broker's survey: %w", err)
		}
	}
	parts := []string{cli.NumberOf(len(s.Topics), "topic"), cli.NumberOf(s.Partitions, "partition")}
	if found.Bytes >= 0 {
		parts = append(parts, fmt.Sprintf("%s (%s are free here)", units.FormatSize(found.Bytes), units.FormatSize(found.FreeBytes)))
	}
	parts = append(parts, cli.NumberOf(found.Groups, "group"))
	if access || found.ACLs+found.Quotas > 0 {
		parts = append(parts, cli.NumberOf(found.ACLs, "ACL"), cli.NumberOf(found.Quotas, "quota"))
	}
	fmt.Fprintln(w, strings.Join(parts, ", "))
	for _, sentence := range s.Accepted {
		fmt.Fprintln(w, cli.WithoutControls(sentence))
	}
	writeProblems(w, append(s.Problems, found.Problems...))
	_, err := fmt.Fprintln(w, "This was a dry run. Nothing has changed.")
	return err
}
