package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/config/clientconfig"
	"millrace/tools/millrace/cli"
)

// clientOptions are what every command that talks to a broker needs.
type clientOptions struct {
	bootstrap  []string
	timeout    seconds
	configFile string
	set        *pflag.FlagSet
	notices    func() io.Writer
	slow       bool                   // the broker may take the whole timeout for one response
	settings   *clientconfig.Settings // out of configFile; nil: plain text, without a login
	properties map[string]string      // all that configFile has
}

const (
	defaultBootstrap     = "127.0.0.1:9092"
	defaultClientTimeout = 30 * time.Second
	responseTimeoutMax   = 15 * time.Minute // franz-go allows no more
	quorumPatience       = 3 * time.Second  // an election takes one or two
)

// register adds the flags to a command and to those below it.
func (o *clientOptions) register(cmd *cobra.Command) *clientOptions {
	o.timeout, o.notices = seconds(defaultClientTimeout), cmd.ErrOrStderr
	fs := pflag.NewFlagSet("client", pflag.ContinueOnError)
	fs.StringSliceVarP(&o.bootstrap, "bootstrap-servers", "b", []string{defaultBootstrap}, "brokers to connect to first, host:port separated by commas")
	fs.StringVar(&o.configFile, "command-config", "", commandConfigUsage+" (default without -b: "+packagedClientFile+", if it exists)")
	fs.Var(&o.timeout, "timeout", "how long to wait for a response")
	o.set = withEnvironment(fs)
	cmd.PersistentFlags().AddFlagSet(o.set)
	return o
}

// allow changes the default timeout, for commands whose requests take long.
func (o *clientOptions) allow(timeout time.Duration) {
	o.timeout, o.slow = seconds(timeout), true
	o.set.Lookup("timeout").DefValue = o.timeout.String()
}

// connect opens a client and makes sure that a broker answers: a wrong address should say so at once
// instead of being tried again until the timeout.
func (o *clientOptions) connect(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	if err := o.readSettings(); err != nil {
		return nil, err
	}
	if o.slow {
		opts = append(opts, kgo.RequestTimeoutOverhead(min(max(time.Duration(o.timeout), time.Second), responseTimeoutMax)))
	}
	client, err := kgo.NewClient(slices.Concat([]kgo.Opt{
		kgo.SeedBrokers(o.bootstrap...),
		kgo.ClientID("millrace"),
		kgo.DisableClientMetrics(),
		kgo.RetryTimeoutFn(o.patience),
	}, o.settings.Options(), opts)...)
	if err != nil {
		return nil, cli.Usage(err)
	}
	pinging, cancel := o.within(ctx)
	defer cancel()
	if err := client.Ping(pinging); err != nil {
		client.Close()
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, o.adviseMachineFile(o.settings.Explain(ctx, o.bootstrap, commandConfigFlag, err))
	}
	return client, nil
}

// readSettings reads the file of --command-config, once, and completes the addresses of the brokers.
func (o *clientOptions) readSettings() (err error) {
	if err := o.useMachineFile(); err != nil {
		return err
	}
	if o.bootstrap, err = brokerAddresses("--bootstrap-servers", o.bootstrap); err != nil || o.configFile == "" || o.settings != nil {
		return err
	}
	if o.settings, o.properties, err = readClientSettings(commandConfigFlag, o.configFile); err != nil || len(o.settings.Bootstrap) == 0 {
		return err
	}
	inFile, err := brokerAddresses("bootstrap.servers in "+o.configFile, o.settings.Bootstrap)
	if !o.set.Changed("bootstrap-servers") {
		o.bootstrap = inFile
		return err
	}
	same := slices.ContainsFunc(inFile, func(address string) bool { return slices.Contains(o.bootstrap, address) })
	if !same && typed(o.set, "command-config") && !typed(o.set, "bootstrap-servers") {
		notef(o.notices(), "%s=%s is used instead of bootstrap.servers in %s", cli.EnvironmentName("bootstrap-servers"), strings.Join(o.bootstrap, ","), o.configFile)
	}
	return nil
}

// dial connects with the settings that are in use by then: they are read when the first client is opened.
func (o *clientOptions) dial(ctx context.Context, network, address string) (net.Conn, error) {
	return o.settings.Dial(ctx, network, address)
}

// patience is for how long a request is tried again. One that the cluster's quorum decides has waited for that at the broker already:
// who asks should hear that there is none, and not that the time is over.
func (o *clientOptions) patience(key int16) time.Duration {
	switch kmsg.Key(key) {
	case kmsg.CreateTopics, kmsg.DeleteTopics, kmsg.CreatePartitions, kmsg.ElectLeaders, kmsg.AlterPartitionAssignments:
		return min(quorumPatience, time.Duration(o.timeout)/2)
	default:
		return time.Duration(o.timeout)
	}
}

// within bounds one request.
func (o *clientOptions) within(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, time.Duration(o.timeout))
}

// admin runs f with an admin client.
func (o *clientOptions) admin(ctx context.Context, f func(context.Context, *kadm.Client) error) error {
	return o.client(ctx, func(ctx context.Context, client *kgo.Client) error { return f(ctx, kadm.NewClient(client)) })
}

// client runs f with a client, within the timeout.
func (o *clientOptions) client(ctx context.Context, f func(context.Context, *kgo.Client) error) error {
	client, err := o.connect(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := o.within(ctx)
	defer cancel()
	err = f(ctx, client)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("no response within %v: %w", time.Duration(o.timeout), err)
	}
	return adviseFinalize(ctx, client, err)
}
