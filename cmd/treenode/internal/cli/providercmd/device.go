package providercmd

import (
	"context"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/completion"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/transport/wire"
)

const deviceSyntax = "Each device is CLASS:IDENTIFIER or CLASS:IDENTIFIER=METADATA. An identifier with an equals sign needs txn."

// NewDevice returns the "device" command.
func NewDevice() *cobra.Command {
	return session.AddFlags(cmdutil.Group(&cobra.Command{
		Use:     "device",
		Short:   "List and change the named devices of providers",
		Long:    "List and change the named devices of providers.\n\n" + deviceSyntax,
		Example: "  treenode device list node1\n  treenode device add node1 PCI_DEVICE:0000:3b:00.0=slot1",
	}, deviceList(),
		deviceChange("replace", "Replace all named devices of a provider", (*client.Client).SetResources),
		deviceChange("add", "Add named devices to a provider, or replace their metadata", (*client.Client).AddResources),
		deviceChange("remove", "Remove named devices from a provider, regardless of metadata", (*client.Client).RemoveResources)))
}

func deviceList() *cobra.Command {
	return &cobra.Command{
		Use:               "list PROVIDER",
		Short:             "List the named devices of a provider",
		Example:           "  treenode device list node1",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completion.OneProvider,
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			p, err := s.Provider(ctx, args[0])
			if err != nil {
				return err
			}
			shown := struct {
				Generation uint64                   `json:"generation"`
				Resources  map[string][]wire.Device `json:"resources"`
			}{p.Generation, p.Resources}
			if shown.Resources == nil {
				shown.Resources = map[string][]wire.Device{}
			}
			return s.Show(shown, func(out io.Writer) error {
				var rows [][]string
				for _, class := range slices.Sorted(maps.Keys(p.Resources)) {
					for _, d := range p.Resources[class] {
						rows = append(rows, []string{class, d.Identifier, d.Metadata})
					}
				}
				return render.Table(out, []string{"class", "identifier", "metadata"}, rows)
			})
		}),
	}
}

func deviceChange(verb, short string, change func(*client.Client, context.Context, string, map[string][]wire.Device, ...client.WriteOption) (wire.Result, error)) *cobra.Command {
	use, minArgs := verb+" PROVIDER CLASS:IDENTIFIER[=METADATA]...", 2
	if verb == "replace" {
		use, minArgs = verb+" PROVIDER [CLASS:IDENTIFIER[=METADATA]...]", 1
	}
	var generation uint64
	cmd := &cobra.Command{
		Use:               use,
		Short:             short,
		Long:              short + ".\n\n" + deviceSyntax,
		Example:           "  treenode device " + verb + " node1 PCI_DEVICE:0000:3b:00.0",
		Args:              cobra.MinimumNArgs(minArgs),
		ValidArgsFunction: completion.OneProvider,
	}
	cmd.RunE = session.Run(func(ctx context.Context, s *session.Session, args []string) error {
		devices := map[string][]wire.Device{}
		for _, arg := range args[1:] {
			class, rest, ok := strings.Cut(arg, ":")
			identifier, metadata, _ := strings.Cut(rest, "=")
			if !ok || class == "" || identifier == "" {
				return cmdutil.Usagef("%q is not of the form CLASS:IDENTIFIER[=METADATA]", arg)
			}
			devices[class] = append(devices[class], wire.Device{Identifier: identifier, Metadata: metadata})
		}
		if err := s.Terms.ResolveIn(ctx, &devices); err != nil {
			return err
		}
		return s.ShowResult(change(s.Client, ctx, args[0], devices, ifGeneration(cmd, generation)...))
	})
	if verb == "replace" {
		requireValuesOrNone(cmd, "named devices")
	}
	addGenerationFlag(cmd, &generation)
	return session.AddMutationFlags(cmd)
}
