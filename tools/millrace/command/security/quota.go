package security

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/security/quota"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/units"
)

// NewQuotaCommand returns the command millrace quota.
func NewQuotaCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "quota", GroupID: cli.GroupSecurity, Short: "Set, list and delete client quotas, and show throttled clients", RunE: cli.NeedSubcommand,
		Long: `Set, list and delete client quotas, and show throttled clients.

A quota applies to a user, a client id, a client id of one user, or an IP address. A default quota (--default-user and so on) applies to
each one that has no quota of its own. The most specific quota wins: user and client id, user, default user, client id. Each broker
enforces a quota separately. It sends a throttle time to a client that exceeds it, and reads no requests of that client for that long.`,
	}
	cmd.AddCommand(newQuotaSet(), newQuotaList(), newQuotaDelete(), newQuotaThrottled())
	return cmd
}

// quotaEntity is whom the flags of a command name.
type quotaEntity struct {
	names    [3]string
	defaults [3]bool
	users    *userNames
}

// quotaTypes are the types of an entity's parts, in the order of the flags.
var quotaTypes = [3]struct{ name, one, what string }{
	{quota.TypeUser, "user", "user name, or subject of a certificate; unauthenticated clients are ANONYMOUS"},
	{quota.TypeClientID, "client id", "client id, which clients choose themselves (client.id)"},
	{quota.TypeIP, "address", "IP address that clients connect from"},
}

func (e *quotaEntity) register(cmd *cobra.Command, covers coverage) {
	for i, t := range quotaTypes {
		cmd.Flags().StringVar(&e.names[i], t.name, "", t.what)
		cmd.Flags().BoolVar(&e.defaults[i], "default-"+t.name, false, "each "+t.one+" that has no quota of its own")
		cmd.MarkFlagsMutuallyExclusive(t.name, "default-"+t.name)
	}
	e.users = newUserNames(cmd, covers)
}

// atBroker returns the entity once for each name that the broker has for its user.
func (e *quotaEntity) atBroker(ctx context.Context, r kmsg.Requestor) (all []*quotaEntity) {
	names := e.users.of(ctx, r, e.user())
	if strings.HasPrefix(e.user(), "User:") && (e.users.covers == everyAndText || names[0] == "") {
		names = append(slices.DeleteFunc(names, func(name string) bool { return name == "" }), e.user()) // other tools store the prefix with the name
	}
	for _, name := range names {
		named := *e
		named.names[0] = name
		all = append(all, &named)
	}
	return all
}

// user returns the name of the entity's user; it is empty if there is none, and for the default.
func (e *quotaEntity) user() string { return e.names[0] }

// each calls f for every part that was said; name is nil for a default.
func (e *quotaEntity) each(f func(kind string, name *string)) {
	for i, t := range quotaTypes {
		switch {
		case e.defaults[i]:
			f(t.name, nil)
		case e.names[i] != "":
			f(t.name, &e.names[i])
		}
	}
}

func (e *quotaEntity) String() string {
	var words []string
	e.each(func(kind string, name *string) {
		if name == nil {
			words = append(words, "default "+kind)
			return
		}
		words = append(words, kind+" "+*name)
	})
	return strings.Join(words, ", ")
}

func (e *quotaEntity) check() error {
	if e.String() == "" {
		return cli.Usagef("the quota needs an entity: write --user, --client-id, both, or --ip")
	}
	return nil
}

// filter asks for the entities with these parts; strict: and no others.
func (e *quotaEntity) filter(strict bool) *kmsg.DescribeClientQuotasRequest {
	req := kmsg.NewPtrDescribeClientQuotasRequest()
	req.Strict = strict
	e.each(func(kind string, name *string) {
		c := kmsg.NewDescribeClientQuotasRequestComponent()
		if c.EntityType, c.Match = kind, name; name == nil {
			c.MatchType = kmsg.QuotasMatchTypeDefault
		}
		req.Components = append(req.Components, c)
	})
	return req
}

// quotaLimit is a flag's value: an amount, or none.
type quotaLimit struct {
	kind  quota.Kind
	text  string
	value float64
	none  bool
}

func (l *quotaLimit) String() string { return l.text }

func (l *quotaLimit) Type() string {
	return [...]string{quota.Produce: "size", quota.Fetch: "size", quota.RequestTime: "percent", quota.Mutations: "number", quota.Connections: "number"}[l.kind]
}

func (l *quotaLimit) Set(text string) error {
	l.text = text
	if l.none = text == "none"; l.none {
		return nil
	}
	var err error
	switch l.kind {
	case quota.Produce, quota.Fetch:
		rate, err := units.Rate(text)
		if err != nil {
			return fmt.Errorf("the quota is bytes per second, or none: %w", err)
		}
		l.value = float64(rate)
	default:
		if l.value, err = strconv.ParseFloat(strings.TrimSuffix(text, "%"), 64); err != nil || math.IsNaN(l.value) {
			return fmt.Errorf("%q is not a number: write 50, or none", text)
		}
	}
	return l.kind.Check(l.value)
}

// quotaFlags are the names of the limits, which are also the heads of their columns.
var quotaFlags = [...]struct{ name, what string }{
	quota.Produce:     {"produce", "bytes per second that may be produced (producer_byte_rate)"},
	quota.Fetch:       {"consume", "bytes per second that may be fetched (consumer_byte_rate)"},
	quota.RequestTime: {"request-time", "request handling time, in percent of one thread (request_percentage)"},
	quota.Mutations:   {"mutations", "partitions that may be created or deleted per second (controller_mutation_rate)"},
	quota.Connections: {"connections", "connections that an IP address may open per second (connection_creation_rate)"},
}

func newQuotaSet() *cobra.Command {
	var e quotaEntity
	var limits [len(quotaFlags)]quotaLimit
	cmd := &cobra.Command{
		Use: "set", Short: "Set quotas of a user, client id or IP address", Args: cli.NoArgs,
		Example: `  millrace quota set --user alice --produce 10MB
  millrace quota set --user alice --client-id reports --consume 1MB --request-time 20
  millrace quota set --default-user --produce 50MB --mutations 10
  millrace quota set --default-ip --connections 20
  millrace quota set --user alice --produce none`,
	}
	o := new(connect.OperatorClient).Register(cmd)
	e.register(cmd, likeliest)
	for i, f := range quotaFlags {
		limits[i].kind = quota.Kind(i)
		cmd.Flags().Var(&limits[i], f.name, f.what+"; none: no limit")
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := e.check(); err != nil {
			return err
		}
		var ops []kmsg.AlterClientQuotasRequestEntryOp
		var said []string
		for i := range limits {
			if l := &limits[i]; l.text != "" {
				op := kmsg.NewAlterClientQuotasRequestEntryOp()
				op.Key, op.Value, op.Remove = l.kind.Key(), l.value, l.none
				ops = append(ops, op)
				said = append(said, quotaFlags[i].name+" "+l.shown())
			}
		}
		if len(ops) == 0 {
			return cli.Usagef("no limit is given: write --produce, --consume, --request-time, --mutations, or --connections for an ip")
		}
		return o.Request(cmd.Context(), func(ctx context.Context, r kmsg.Requestor) error {
			for _, named := range e.atBroker(ctx, r) {
				if err := alterQuota(ctx, r, named, ops); err != nil {
					return err
				}
				cli.Linef(cmd.OutOrStdout(), "%v: %s", named, strings.Join(said, ", "))
			}
			noteUnknownUser(ctx, r, cmd.ErrOrStderr(), e.user())
			return nil
		})
	}
	return cmd
}

func (l *quotaLimit) shown() string {
	if l.none {
		return "none"
	}
	return fmt.Sprint(amount(l.kind, l.value))
}

func alterQuota(ctx context.Context, r kmsg.Requestor, e *quotaEntity, ops []kmsg.AlterClientQuotasRequestEntryOp) error {
	entry := kmsg.NewAlterClientQuotasRequestEntry()
	entry.Ops = ops
	e.each(func(kind string, name *string) {
		part := kmsg.NewAlterClientQuotasRequestEntryEntity()
		part.Type, part.Name = kind, name
		entry.Entity = append(entry.Entity, part)
	})
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Entries = append(req.Entries, entry)
	resp, err := req.RequestWith(ctx, r)
	if err != nil {
		return err
	}
	for _, done := range resp.Entries {
		if err := kerr.ErrorForCode(done.ErrorCode); err != nil {
			return fmt.Errorf("%v: %w", e, connect.Explain(err, cli.WordsOf(done.ErrorMessage)))
		}
	}
	return nil
}

func describeQuotas(ctx context.Context, r kmsg.Requestor, req *kmsg.DescribeClientQuotasRequest) ([]kmsg.DescribeClientQuotasResponseEntry, error) {
	resp, err := req.RequestWith(ctx, r)
	if err != nil {
		return nil, err
	}
	return resp.Entries, connect.Explain(kerr.ErrorForCode(resp.ErrorCode), cli.WordsOf(resp.ErrorMessage))
}

func newQuotaDelete() *cobra.Command {
	var e quotaEntity
	cmd := &cobra.Command{
		Use: "delete", Aliases: []string{"rm"}, Short: "Delete all quotas of a user, client id or IP address", Args: cli.NoArgs,
		Example: "  millrace quota delete --user alice\n  millrace quota delete --default-user",
	}
	o := new(connect.OperatorClient).Register(cmd)
	e.register(cmd, everyAndText)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := e.check(); err != nil {
			return err
		}
		return o.Request(cmd.Context(), func(ctx context.Context, r kmsg.Requestor) error {
			none := fmt.Errorf("%v has no quota", &e)
			for _, named := range e.atBroker(ctx, r) {
				switch deleted, err := deleteQuotas(ctx, r, named); {
				case err != nil:
					return err
				case deleted:
					none = nil
					cli.Linef(cmd.OutOrStdout(), "deleted the quotas of %v", named)
				}
			}
			return none
		})
	}
	return cmd
}

// deleteQuotas deletes all quotas of an entity, and reports whether it had any.
func deleteQuotas(ctx context.Context, r kmsg.Requestor, e *quotaEntity) (bool, error) {
	found, err := describeQuotas(ctx, r, e.filter(true))
	var ops []kmsg.AlterClientQuotasRequestEntryOp
	for _, q := range found {
		for _, v := range q.Values {
			op := kmsg.NewAlterClientQuotasRequestEntryOp()
			op.Key, op.Remove = v.Key, true
			ops = append(ops, op)
		}
	}
	if err != nil || len(ops) == 0 {
		return false, err
	}
	return true, alterQuota(ctx, r, e, ops)
}

func newQuotaList() *cobra.Command {
	var e quotaEntity
	var asJSON bool
	cmd := &cobra.Command{Use: "list", Aliases: []string{"ls"}, Short: "List all quotas, or those of a user, client id or IP address", Args: cli.NoArgs}
	o := new(connect.OperatorClient).Register(cmd)
	e.register(cmd, everyAndText)
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return o.Request(cmd.Context(), func(ctx context.Context, r kmsg.Requestor) error {
			var found []kmsg.DescribeClientQuotasResponseEntry
			for _, named := range e.atBroker(ctx, r) {
				some, err := describeQuotas(ctx, r, named.filter(false))
				if err != nil {
					return err
				}
				found = append(found, some...)
			}
			columns := []string{"USER", "CLIENT-ID", "IP"}
			for _, f := range quotaFlags {
				columns = append(columns, strings.ToUpper(f.name))
			}
			t := cli.NewTable(columns...)
			for _, q := range found {
				row := make([]any, len(columns))
				for _, p := range q.Entity {
					for i, kind := range quotaTypes {
						if p.Type == kind.name {
							if row[i] = "(default)"; p.Name != nil {
								row[i] = *p.Name
							}
						}
					}
				}
				for _, v := range q.Values {
					for _, k := range quota.Kinds {
						if k.Key() == v.Key {
							row[len(quotaTypes)+int(k)] = amount(k, v.Value)
						}
					}
				}
				t.Row(row...)
			}
			return t.Write(cmd.OutOrStdout(), asJSON)
		})
	}
	return cmd
}

// byteRate prints as people write it, and is a number in JSON.
type byteRate float64

func (r byteRate) String() string {
	size := cli.ByteSize(r)
	return size.String() + "/s"
}

// amount is a limit for people.
func amount(k quota.Kind, value float64) any {
	if k == quota.Produce || k == quota.Fetch {
		return byteRate(value)
	}
	return value
}
