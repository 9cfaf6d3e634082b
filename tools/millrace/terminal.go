package main

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"millrace/internal/printable"
	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/command/mirror"
)

// escapeOutput makes both outputs of a command escape control characters. JSON and records go through printable.Exact.
// Line feeds and tabs pass, so text with a name in it is printed by a cli.Table, cli.Linef, cli.Notef or errorText.
func escapeOutput(cmd *cobra.Command) {
	cmd.SetOut(printable.NewWriter(cmd.OutOrStdout()))
	cmd.SetErr(printable.NewWriter(cmd.ErrOrStderr()))
}

// errorText returns the escaped text of an error, with one line for each of the errors that were joined in it. Only a
// broker's own report may have further lines, which are indented.
func errorText(err error) string {
	text := err.Error()
	var causes []error
	switch e := any(err).(type) {
	case mirror.Refusal, *admin.Refusal:
		lines := strings.Split(text, "\n")
		for i := range lines {
			lines[i] = printable.Escape(lines[i])
		}
		return strings.Join(lines, "\n  ")
	case interface{ Unwrap() []error }:
		causes = e.Unwrap()
	default:
		if cause := errors.Unwrap(err); cause != nil {
			causes = []error{cause}
		}
	}
	var b strings.Builder
	for i, cause := range causes {
		before, after, found := strings.Cut(text, cause.Error())
		if !found {
			continue
		}
		if i == 0 || before != "\n" {
			before = printable.Escape(before)
		}
		b.WriteString(before + errorText(cause))
		text = after
	}
	return b.String() + printable.Escape(text)
}
