package server

import (
	"github.com/spf13/cobra"

	"millrace/tools/millrace/cli"
)

// Standalone returns the command standalone, in a group of the help.
func (s *Commands) Standalone(group string) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "standalone",
		GroupID: group,
		Short:   "Run one broker on this machine (the default)",
		Args:    cli.ServerArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return s.RunStandalone(cmd) },
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().AddFlagSet(s.Flags())
	return cmd
}

// RunStandalone runs one broker until the context of cmd ends. For the root command in the image, Kafka's variables may make it a node.
func (s *Commands) RunStandalone(cmd *cobra.Command) error {
	if s.temporary {
		return s.runTemporary(cmd)
	}
	if inImage() && !cmd.HasParent() {
		return s.runContainer(cmd)
	}
	p, err := s.options.plan()
	if err != nil {
		return err
	}
	return s.run(cmd, p)
}
