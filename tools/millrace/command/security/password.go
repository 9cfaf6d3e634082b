package security

import (
	"context"
	"crypto/rand"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/security/auth"
	"millrace/tools/millrace/cli"
	"millrace/tools/millrace/userfile"
)

// passwordChoice says where a password comes from and where it goes to.
type passwordChoice struct {
	from  string // a file; empty: it is made up
	files clientFiles
}

func (p *passwordChoice) register(cmd *cobra.Command) {
	cmd.Flags().StringVar(&p.from, "password-file", "", "`file` with the password, without its final newline (-: standard input; default: a random password)")
	p.files.register(cmd)
}

// give sets the password of a user. One that was made up is printed, unless it goes into a file. Only the password goes to the output, so that
// scripts can take it.
func (p *passwordChoice) give(ctx context.Context, cmd *cobra.Command, r kmsg.Requestor, user string) error {
	password, err := cli.ReadPassword(cmd.InOrStdin(), p.from)
	if p.from == "" {
		password, err = auth.NewPassword(rand.Reader)
	}
	if err != nil {
		return err
	}
	if odd := userfile.OddPassword(password); odd != "" {
		cli.Notef(cmd.ErrOrStderr(), "the password in %s %s", p.from, odd)
	}
	files, err := p.files.prepare(ctx, r, user, password)
	if err != nil {
		return err
	}
	if err := SetPassword(ctx, r, user, password); err != nil {
		return err
	}
	return p.deliver(cmd, user, password, files)
}

// deliver hands out a password that is set. If its files cannot be written, it fails, but still prints one that was made up.
func (p *passwordChoice) deliver(cmd *cobra.Command, user, password string, files []clientFile) error {
	unwritten := writeClientFiles(files)
	if unwritten != nil {
		unwritten = fmt.Errorf("the password is set, but the file was not written: %w", unwritten)
	}
	switch {
	case len(files) > 0 && unwritten == nil:
		cli.Linef(cmd.ErrOrStderr(), "%s can authenticate with the settings in %s", user, p.files.names())
	case p.from != "":
		cli.Linef(cmd.ErrOrStderr(), "%s can authenticate", user)
	default:
		cli.Linef(cmd.ErrOrStderr(), "%s can authenticate with this password, which is not shown again:", user)
		if _, err := fmt.Fprintln(cmd.OutOrStdout(), password); err != nil {
			return err
		}
	}
	return unwritten
}

// SetPassword stores the SCRAM credentials of a user.
func SetPassword(ctx context.Context, r kmsg.Requestor, user, password string) error {
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	if err := addPassword(req, user, password); err != nil {
		return err
	}
	return alterUsers(ctx, r, req)
}

// addPassword makes req set the credentials of both mechanisms, as clients of either kind may come.
func addPassword(req *kmsg.AlterUserSCRAMCredentialsRequest, user, password string) error {
	for _, m := range auth.Scrams {
		salted, err := auth.Salt(m, password, rand.Reader)
		if err != nil {
			return err
		}
		u := kmsg.NewAlterUserSCRAMCredentialsRequestUpsertion()
		u.Name, u.Mechanism, u.Iterations, u.Salt, u.SaltedPassword = user, int8(m), salted.Iterations, salted.Salt, salted.Password
		req.Upsertions = append(req.Upsertions, u)
	}
	return nil
}
