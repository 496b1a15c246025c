package providercmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/transport/wire"
)

// NewTxn returns the "txn" command.
func NewTxn() *cobra.Command {
	var path string
	cmd := &cobra.Command{
		Use:     "txn -f FILE",
		Short:   "Apply the operations in a file atomically",
		Long:    txnHelp(),
		Example: "  treenode txn -f change.yaml\n  generate | treenode txn -f - -o json",
		Args:    cobra.NoArgs,
		RunE: session.Run(func(ctx context.Context, s *session.Session, _ []string) error {
			var txn wire.Txn
			if err := s.ReadFile(path, &txn); err != nil {
				return err
			}
			if len(txn.Ops) == 0 {
				return cmdutil.Usagef("%s: ops: at least one operation is required", path)
			}
			return s.ShowResult(s.Txn(ctx, txn))
		}),
	}
	cmdutil.AddFileFlag(cmd, &path)
	return session.AddFlags(session.AddMutationFlags(cmd))
}

// NewReshape returns the "reshape" command.
func NewReshape() *cobra.Command {
	var path string
	cmd := &cobra.Command{
		Use:   "reshape -f FILE",
		Short: "Replace inventories and claims together, from a file",
		Long: "Replace all inventories of the providers and all claims of the consumers in a YAML or JSON file, in one\n" +
			"step, so that inventory in use can move between providers.\n\n" +
			"  inventories:\n    node1: {}\n    node1_NUMA0:\n      VCPU: {total: 8}\n" +
			"  consumers:\n  - uuid: 6f9619ff-8b86-4011-b42d-00c04fc964ff\n    allocations:\n    - provider: node1_NUMA0\n" +
			"      resources: {VCPU: 2}",
		Example: "  treenode reshape -f numa.yaml\n  cat numa.json | treenode reshape -f -",
		Args:    cobra.NoArgs,
		RunE: session.Run(func(ctx context.Context, s *session.Session, _ []string) error {
			var body wire.Reshape
			if err := s.ReadFile(path, &body); err != nil {
				return err
			}
			if len(body.Inventories) == 0 {
				return cmdutil.Usagef("%s: inventories: at least one provider is required", path)
			}
			return s.ShowResult(s.Reshape(ctx, body))
		}),
	}
	cmdutil.AddFileFlag(cmd, &path)
	return session.AddFlags(session.AddMutationFlags(cmd))
}
