package security

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/api/adminapi"
	"millrace/broker/security/auth"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/command/connect"
	"millrace/tools/millrace/userfile"
)

// importedTogether is the number of users in one request.
const importedTogether = 500

func newUserImport(o *connect.OperatorClient) *cobra.Command {
	var replace, dryRun bool
	cmd := &cobra.Command{
		Use: "import FILE", Short: "Add the users of a Kafka cluster, with their passwords", Args: cli.Exactly(1),
		Long: `Add users whose passwords stay valid. FILE (-: standard input) is one of:

  - the output of kafka-dump-log.sh --cluster-metadata-decoder for the newest .checkpoint file and then the .log files of Kafka's
    directory __cluster_metadata-0. It has the salted keys of the SCRAM users, so keep it secret.
  - lines of NAME=PASSWORD. If a name contains =, put a tab between name and password instead. Quotes and # are part of
    the password; --dry-run names the lines that have them.

Users that exist here are left as they are, unless --replace is given.`,
		Example: `  millrace user import metadata.txt`,
		RunE: func(cmd *cobra.Command, args []string) error {
			users, err := readUsers(cmd.InOrStdin(), cmd.ErrOrStderr(), args[0])
			if err != nil {
				return err
			}
			return o.Request(cmd.Context(), func(ctx context.Context, r kmsg.Requestor) error {
				return importUsers(ctx, cmd.OutOrStdout(), r, users, replace, dryRun)
			})
		},
	}
	cmd.Flags().BoolVar(&replace, "replace", false, "also replace the credentials of users that exist here")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "change nothing: show who would be imported")
	return cmd
}

func readUsers(in io.Reader, notices io.Writer, name string) ([]userfile.User, error) {
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, cli.Usage(err)
		}
		defer func() { _ = f.Close() }() // it was only read
		in = f
	}
	users, notes, err := userfile.Read(in)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	for _, note := range notes {
		cli.Notef(notices, "%s: %s", name, note)
	}
	return users, nil
}

func importUsers(ctx context.Context, w io.Writer, r kmsg.Requestor, users []userfile.User, replace, dryRun bool) error {
	described, err := DescribeUsers(ctx, r)
	if err != nil {
		return err
	}
	existing := map[string][]kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo{}
	for _, u := range described {
		existing[u.User] = u.CredentialInfos
	}
	users = slices.DeleteFunc(users, func(u userfile.User) bool {
		keep := !replace && existing[u.Name] != nil
		if keep {
			cli.Linef(w, "kept %s, who exists here; --replace takes the file's password", u.Name)
		}
		return keep
	})
	verb := "would import"
	for part := range slices.Chunk(users, importedTogether) {
		if !dryRun {
			req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
			for _, u := range part {
				if err := addImported(req, u, existing[u.Name]); err != nil {
					return err
				}
			}
			if err := alterUsers(ctx, r, req); err != nil {
				return err
			}
			verb = "imported"
		}
		for _, u := range part {
			cli.Linef(w, "%s %s", verb, u.Name)
		}
	}
	return nil
}

// addImported makes req set a user's credentials, and delete those of other mechanisms, which have another password.
func addImported(req *kmsg.AlterUserSCRAMCredentialsRequest, u userfile.User, has []kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo) error {
	if u.Password != "" {
		return addPassword(req, u.Name, u.Password)
	}
	for _, c := range u.Credentials {
		req.Upsertions = append(req.Upsertions, adminapi.StoredUpsertion(u.Name, c))
	}
	for _, old := range has {
		if !slices.ContainsFunc(u.Credentials, func(c auth.Credential) bool { return int8(c.Mechanism) == old.Mechanism }) {
			req.Deletions = append(req.Deletions, kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: u.Name, Mechanism: old.Mechanism})
		}
	}
	return nil
}
