package security

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"millrace/internal/printable"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/server"
)

// throttledOptions say which brokers to ask.
type throttledOptions struct {
	addrs   []string
	dataDir string
	set     *pflag.FlagSet
}

func newQuotaThrottled() *cobra.Command {
	var o throttledOptions
	var asJSON bool
	timeout := cli.Seconds(connect.DefaultClientTimeout)
	cmd := &cobra.Command{
		Use: "throttled", Short: "Show the clients that are being throttled", Args: cli.NoArgs,
		Long: `Show the clients that were throttled in the last five seconds. Each broker throttles separately, so pass the admin addresses of all. If many
clients are throttled, a broker reports those with the longest throttle times.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), time.Duration(timeout))
			defer cancel()
			if connect.Typed(o.set, "admin-addr") && connect.Typed(o.set, "data-dir") {
				cli.Notef(cmd.ErrOrStderr(), "--data-dir and --admin-addr both name a broker: --data-dir is used")
			}
			all, err := o.ask(ctx)
			slices.SortStableFunc(all, func(a, b throttledClient) int { return cmp.Compare(b.seconds, a.seconds) })
			t := cli.NewTable("NODE", "QUOTA", "USER", "CLIENT-ID", "IP", "SECONDS")
			for _, c := range all {
				t.Row(c.node, c.labels["quota"], c.labels["user"], c.labels["client_id"], c.labels["ip"], math.Round(c.seconds*10)/10)
			}
			if namesHidden(all) {
				fmt.Fprintln(cmd.ErrOrStderr(), hiddenNamesNotice)
			}
			if len(connect.SplitAddresses(o.addrs)) < 2 && !asJSON && err == nil {
				defer cli.Notef(cmd.ErrOrStderr(), "only one node was asked: millrace clients covers the whole cluster")
			}
			switch {
			case len(all) == 0 && err != nil:
				return err
			case len(all) == 0 && !asJSON:
				fmt.Fprintln(cmd.ErrOrStderr(), "no client is throttled")
				return nil
			}
			return errors.Join(err, t.Write(cmd.OutOrStdout(), asJSON))
		},
	}
	o.set = pflag.NewFlagSet("throttled", pflag.ContinueOnError)
	o.set.StringSliceVar(&o.addrs, "admin-addr", []string{server.DefaultAdminAddr}, "admin addresses of the brokers, separated by commas; all are asked (node N of a local cluster: 9643+N)")
	o.set.Var((*connect.JoinedPaths)(&o.dataDir), "data-dir", "data directory of a broker on this machine, to ask over its "+admin.SocketName+" (default: the usual directories, if no --admin-addr is given or responds)")
	o.set.Var(&timeout, "timeout", "how long to wait for the responses")
	connect.MarkRivals(o.set, "admin-addr")
	cmd.Flags().AddFlagSet(cli.WithEnvironment(o.set))
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// ask asks the brokers that --admin-addr or --data-dir names, or else the one on this machine.
func (o *throttledOptions) ask(ctx context.Context) (all []throttledClient, err error) {
	if !o.set.Changed("data-dir") {
		if len(connect.SplitAddresses(o.addrs)) == 0 {
			return nil, cli.Usagef("--admin-addr is empty")
		}
		var failed []error
		for _, text := range connect.SplitAddresses(o.addrs) {
			addr, err := connect.AdminAddress(text)
			if err != nil {
				return nil, err
			}
			found, err := throttledAt(ctx, http.DefaultClient, addr, addr)
			if err != nil {
				failed = append(failed, fmt.Errorf("%s: %w", addr, err))
			}
			all = append(all, found...)
		}
		if err = errors.Join(failed...); o.set.Changed("admin-addr") || !errors.Is(err, syscall.ECONNREFUSED) && !namesHidden(all) {
			return all, err
		}
	}
	dir, notFound := connect.FindBroker(ctx, o.dataDir)
	if notFound != nil && namesHidden(all) {
		return all, nil
	} else if notFound != nil {
		return nil, cmp.Or(err, notFound)
	}
	client := &http.Client{Transport: admin.SocketTransport(dir)}
	defer client.CloseIdleConnections()
	return throttledAt(ctx, client, dir, "localhost")
}

// throttledClient is a client that has to wait, with the labels of its metric.
type throttledClient struct {
	node    string
	labels  map[string]string
	seconds float64
}

// throttledAt reads the metrics of a broker.
func throttledAt(ctx context.Context, client *http.Client, node, addr string) ([]throttledClient, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/metrics", nil)
	if err != nil {
		return nil, cli.Usage(err)
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }() // what matters was read
	if resp.StatusCode != http.StatusOK {
		return nil, errors.New(resp.Status)
	}
	return readThrottled(node, resp.Body)
}

var metricLabel = regexp.MustCompile(`([a-z_]+)=("(?:[^"\\]|\\.)*")`)

// readThrottled finds the throttled clients in Prometheus' text form.
func readThrottled(node string, page io.Reader) (all []throttledClient, err error) {
	lines := bufio.NewScanner(page)
	for lines.Scan() {
		rest, ours := strings.CutPrefix(lines.Text(), "millrace_throttled_client_seconds{")
		if !ours {
			continue
		}
		c := throttledClient{node: node, labels: map[string]string{}}
		for _, m := range metricLabel.FindAllStringSubmatch(rest, -1) {
			if c.labels[m[1]], err = printable.ParseLabel(m[2]); err != nil {
				return nil, fmt.Errorf("metrics: %q: %w", lines.Text(), err)
			}
		}
		if c.seconds, err = strconv.ParseFloat(rest[strings.LastIndexByte(rest, ' ')+1:], 64); err != nil {
			return nil, fmt.Errorf("metrics: %q: %w", lines.Text(), err)
		}
		all = append(all, c)
	}
	return all, lines.Err()
}
