package servecmd

import (
	"bytes"
	"context"
	"embed"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// Each example is a file that "treenode txn" takes, too.
//
//go:embed examples/*.yaml
var exampleFiles embed.FS

// Examples maps the values of "treenode dev --example" to commands to try.
var Examples = map[string][]string{
	"gpu-farm": {
		"treenode claim list --class PGPU          # who has which GPU",
		"treenode find --gpus 2 --model h100       # two that are free, in one machine",
		"treenode run --gpus 2 -- printenv CUDA_VISIBLE_DEVICES",
		"treenode claim new --gpus 2 --find VCPU=8,CUSTOM_LICENCE=1 --name my-job",
		"treenode claim release my-job",
	},
}

func exampleNames() []string { return slices.Sorted(maps.Keys(Examples)) }

// LoadExample loads an example into a cluster, unless it is already loaded.
func LoadExample(ctx context.Context, c *client.Client, name string) error {
	path := "examples/" + name + ".yaml"
	text, err := exampleFiles.ReadFile(path)
	if err != nil {
		return cmdutil.Usagef("example: %q is not one of %s", name, strings.Join(exampleNames(), ", "))
	}
	var txn wire.Txn
	if err := cmdutil.DecodeStrict(path, bytes.NewReader(text), &txn); err != nil {
		return err
	}
	_, err = c.Txn(ctx, txn)
	if code := client.CodeOf(err); code == wire.CodeTraitExists || code == wire.CodeClassExists || code == wire.CodeDuplicateName || code == wire.CodeProviderExists {
		return nil // loaded by an earlier run with the same --dir
	}
	return err
}

// devExample loads an example and prints its trees.
func devExample(ctx context.Context, c *client.Client, name string, out io.Writer) error {
	if err := LoadExample(ctx, c, name); err != nil {
		return err
	}
	var all []wire.Provider
	for p, err := range c.Providers(ctx, client.ProviderFilter{}) {
		if err != nil {
			return err
		}
		all = append(all, p)
	}
	return treeview.Tree(out, all, treeview.Options{Colour: render.UseColor(out)})
}
