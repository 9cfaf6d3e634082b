package main

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"millrace/tools/millrace/cli"
)

// version is that of the next release, or of the release that this tree is. The Makefile reads this line for the packages,
// and a test holds the chart to it.
const version = "0.10.0"

// commit is what the Makefile built from, as git describes it (-ldflags=-X main.commit=...).
var commit string

func newVersionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(cmd.OutOrStdout(), versionLine())
			return err
		},
	}
}

func versionLine() string {
	return fmt.Sprintf("millrace %s (%s, %s/%s%s)", version, runtime.Version(), runtime.GOOS, runtime.GOARCH, revision())
}

// revision is the commit that the binary was built from, when the Makefile or the toolchain knew it.
func revision() string {
	if commit != "" {
		return ", " + commit
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			return ", " + s.Value
		}
	}
	return ""
}
