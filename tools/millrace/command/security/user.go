package security

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/config/clientconfig"
	"millrace/broker/security/auth"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/internal/permitted"
)

// NewUserCommand returns the command millrace user.
func NewUserCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "user", GroupID: cli.GroupSecurity, Short: "Add, list, disconnect and delete SASL users", RunE: cli.NeedSubcommand,
		Long: `Add, list, disconnect and delete the users that clients authenticate as (SCRAM-SHA-256, SCRAM-SHA-512 and PLAIN).

On a broker's machine these commands need no authentication: they use admin.sock in the data directory, which only the broker's user and
root can open. Elsewhere, pass --bootstrap-servers and --command-config.`,
	}
	o := new(connect.OperatorClient).Register(cmd)
	cmd.AddCommand(newUserAdd(o), newUserImport(o), newUserList(o), newUserPassword(o), newUserDisconnect(o), newUserDelete(o))
	return cmd
}

func newUserAdd(o *connect.OperatorClient) *cobra.Command {
	p := new(passwordChoice)
	cmd := &cobra.Command{
		Use: "add USER", Short: "Add a user, and print the password", Args: cli.Exactly(1),
		Long: `Add a user. The command generates a password and prints it once; the brokers store only salted hashes. A new user has no
permissions until millrace acl allow grants some.`,
		Example: `  millrace user add alice
  millrace user add admin --client-file admin.properties && millrace topic list --command-config admin.properties
  millrace user add bob --librdkafka-file bob.conf && kcat -F bob.conf -L
  millrace user add billing --password-file billing.txt`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !utf8.ValidString(args[0]) {
				return cli.Usagef("the name %q is not UTF-8, so clients cannot send it", args[0])
			}
			return o.Request(cmd.Context(), func(ctx context.Context, r kmsg.Requestor) error {
				users, err := DescribeUsers(ctx, r, args[0])
				if err != nil {
					return err
				}
				if len(users) > 0 {
					return fmt.Errorf("user %s exists: millrace user password %s gives it a new password", args[0], args[0])
				}
				return p.give(ctx, cmd, r, args[0])
			})
		},
	}
	p.register(cmd)
	return cmd
}

func newUserPassword(o *connect.OperatorClient) *cobra.Command {
	p := new(passwordChoice)
	cmd := &cobra.Command{
		Use: "password USER", Short: "Give a user a new password, and print it", Args: cli.Exactly(1),
		Long: `Give a user a new password. Open connections stay open, and new connections need the new password. millrace user disconnect
closes the open connections.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.Request(cmd.Context(), func(ctx context.Context, r kmsg.Requestor) error {
				if err := mustExist(ctx, r, args[0]); err != nil {
					return err
				}
				return p.give(ctx, cmd, r, args[0])
			})
		},
	}
	p.register(cmd)
	return cmd
}

// alterUsers changes credentials. Kafka refuses a request that names a user twice, so it then gets one for each mechanism.
func alterUsers(ctx context.Context, r kmsg.Requestor, req *kmsg.AlterUserSCRAMCredentialsRequest) error {
	if err := alterUsersAtOnce(ctx, r, req); !errors.Is(err, kerr.DuplicateResource) {
		return err
	}
	for _, m := range auth.Scrams {
		part := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		part.Upsertions = slices.DeleteFunc(slices.Clone(req.Upsertions), func(u kmsg.AlterUserSCRAMCredentialsRequestUpsertion) bool { return u.Mechanism != int8(m) })
		part.Deletions = slices.DeleteFunc(slices.Clone(req.Deletions), func(d kmsg.AlterUserSCRAMCredentialsRequestDeletion) bool { return d.Mechanism != int8(m) })
		if err := alterUsersAtOnce(ctx, r, part); err != nil {
			return fmt.Errorf("%v: %w", m, err)
		}
	}
	return nil
}

func alterUsersAtOnce(ctx context.Context, r kmsg.Requestor, req *kmsg.AlterUserSCRAMCredentialsRequest) error {
	resp, err := req.RequestWith(ctx, r)
	if err != nil {
		return err
	}
	var all []error
	for _, u := range resp.Results {
		if err := connect.RefusedBecause(u.ErrorCode, u.ErrorMessage); err != nil {
			all = append(all, fmt.Errorf("%s: %w", u.User, err))
		}
	}
	return errors.Join(all...)
}

// UsersExist reports whether any user has credentials.
func UsersExist(ctx context.Context, r kmsg.Requestor) (bool, error) {
	users, err := DescribeUsers(ctx, r)
	return len(users) > 0, err
}

// DescribeUsers returns the users with credentials, or those of them that are named.
func DescribeUsers(ctx context.Context, r kmsg.Requestor, names ...string) ([]kmsg.DescribeUserSCRAMCredentialsResponseResult, error) {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	req.Users = []kmsg.DescribeUserSCRAMCredentialsRequestUser{} // all; if Kafka denies a request with null, it never responds
	for _, name := range names {
		u := kmsg.NewDescribeUserSCRAMCredentialsRequestUser()
		u.Name = name
		req.Users = append(req.Users, u)
	}
	resp, err := req.RequestWith(ctx, r)
	if err != nil {
		return nil, err
	}
	if err := connect.RefusedBecause(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	found := resp.Results[:0]
	for _, u := range resp.Results {
		switch err := connect.RefusedBecause(u.ErrorCode, u.ErrorMessage); {
		case err == nil:
			found = append(found, u)
		case !errors.Is(err, kerr.ResourceNotFound):
			return nil, fmt.Errorf("%s: %w", u.User, err)
		}
	}
	slices.SortFunc(found, func(a, b kmsg.DescribeUserSCRAMCredentialsResponseResult) int { return strings.Compare(a.User, b.User) })
	return found, nil
}

func mustExist(ctx context.Context, r kmsg.Requestor, user string) error {
	users, err := DescribeUsers(ctx, r, user)
	if err == nil && len(users) == 0 {
		err = fmt.Errorf("there is no user %s: millrace user list shows all", user)
	}
	return err
}

func newUserList(o *connect.OperatorClient) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the users", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.Request(cmd.Context(), func(ctx context.Context, r kmsg.Requestor) error {
				users, err := DescribeUsers(ctx, r)
				if err != nil {
					return err
				}
				t := cli.NewTable("USER", "MECHANISMS")
				for _, u := range users {
					var mechanisms []string
					for _, c := range u.CredentialInfos {
						mechanisms = append(mechanisms, auth.Scram(c.Mechanism).String())
					}
					slices.Sort(mechanisms)
					t.Row(u.User, strings.Join(mechanisms, " "))
				}
				return t.Write(cmd.OutOrStdout(), asJSON)
			})
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func newUserDelete(o *connect.OperatorClient) *cobra.Command {
	return &cobra.Command{
		Use: "delete USER...", Aliases: []string{"rm"}, Short: "Delete users and close their connections", Args: cli.AtLeast(1),
		Long: `Delete users and close their connections on every broker. Their ACLs remain, and would apply to a new user of the same name.
millrace acl delete USER --all removes them.`,
		RunE: func(cmd *cobra.Command, names []string) error {
			return o.Request(cmd.Context(), func(ctx context.Context, r kmsg.Requestor) error {
				return connect.Each(names, func(name string) error {
					users, err := DescribeUsers(ctx, r, name)
					if err != nil {
						return err
					}
					if len(users) == 0 {
						return errors.New("there is no such user")
					}
					req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
					for _, c := range users[0].CredentialInfos {
						d := kmsg.NewAlterUserSCRAMCredentialsRequestDeletion()
						d.Name, d.Mechanism = name, c.Mechanism
						req.Deletions = append(req.Deletions, d)
					}
					if err := alterUsers(ctx, r, req); err != nil {
						return err
					}
					cli.Linef(cmd.OutOrStdout(), "deleted %s", name)
					return nil
				})
			})
		},
	}
}

func newUserDisconnect(o *connect.OperatorClient) *cobra.Command {
	return &cobra.Command{
		Use: "disconnect USER...", Short: "Close the connections of users on every broker", Args: cli.AtLeast(1),
		Long: `Close the connections of users on every broker, for example after a password change. Clients with valid credentials reconnect.
Kafka's protocol has no such request, so run this command on the machine of any broker of the cluster.`,
		RunE: func(cmd *cobra.Command, names []string) error {
			if o.Elsewhere() && !o.Set.Changed("data-dir") { // a broker here may belong to another cluster
				return cli.Usagef("user disconnect does not work with --bootstrap-servers or --command-config: run it on the machine of any broker of the cluster; --data-dir names its directory")
			}
			if connect.Typed(o.Set, "bootstrap-servers", "command-config") {
				cli.Notef(cmd.ErrOrStderr(), "--bootstrap-servers and --command-config are not used here: --data-dir names the broker")
			}
			dir, err := connect.FindBroker(cmd.Context(), o.DataDir)
			if err != nil {
				return err
			}
			ctx, cancel := o.Within(cmd.Context())
			defer cancel()
			return connect.Each(names, func(name string) error {
				body, err := json.Marshal(admin.UserRequest{User: name})
				if err != nil {
					return err
				}
				if err := connect.AskSocket(ctx, dir, http.MethodPost, "/disconnect", body, nil); err != nil {
					return err
				}
				cli.Linef(cmd.OutOrStdout(), "disconnected %s", name)
				return nil
			})
		},
	}
}

// noteUnknownUser says that a name, with or without "User:", is none of the cluster's SCRAM users. Such a name can still be
// right: certificates, tokens and JAAS settings name users, too.
func noteUnknownUser(ctx context.Context, r kmsg.Requestor, w io.Writer, user string) {
	name := strings.TrimPrefix(user, "User:")
	if _, isSubject := auth.ReadSubject(name); isSubject || name == "" || name == "*" || name == clientconfig.Anonymous {
		return
	}
	if !permitted.OnCluster(ctx, r, kmsg.ACLOperationDescribe) {
		return
	}
	users, err := DescribeUsers(ctx, r)
	if err != nil {
		return
	}
	var names []string
	for _, u := range users {
		if u.User == name {
			return
		}
		names = append(names, u.User)
	}
	cli.Notef(w, "millrace user list has no user %s%s", name, cli.Suggestion(name, names))
}
