package providercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/transport/wire"
)

// NewClass returns the "class" command.
func NewClass() *cobra.Command {
	return session.AddFlags(cmdutil.Group(&cobra.Command{
		Use:     "class",
		Short:   "List, create and delete resource classes",
		Example: "  treenode class list --custom\n  treenode class create CUSTOM_LICENCE",
	}, classList(),
		createNameCommand("class", "CUSTOM_LICENCE", "NET_NEWER_UNITS", (*client.Client).CreateResourceClass,
			func(name string) wire.StandardNames { return wire.StandardNames{ResourceClasses: []string{name}} }),
		nameCommand("delete NAME", "Delete a custom resource class that nothing uses", "treenode class delete CUSTOM_LICENCE", (*client.Client).RemoveResourceClass)))
}

func classList() *cobra.Command {
	var custom bool
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List all resource classes",
		Example: "  treenode class list\n  treenode class list --custom",
		Args:    cobra.NoArgs,
		RunE: session.Run(func(ctx context.Context, s *session.Session, _ []string) error {
			names, err := s.ResourceClasses(ctx)
			return showNames(s, names, custom, err)
		}),
	}
	addCustomFlag(cmd, &custom)
	return cmd
}
