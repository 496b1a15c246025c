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

//go:embed examples/*.yaml
var exampleFiles embed.FS

// exampleFarms lists the farm files of each example. All examples have the claims of exampleClaims.
var exampleFarms = map[string][]string{
	"gpu-farm":   {"gpu-farm.yaml"},
	"datacenter": {"gpu-farm.yaml", "datacenter.yaml"},
}

const exampleClaims = "gpu-farm-claims.yaml"

// Examples maps the values of "treenode dev --example" to commands to try.
var Examples = map[string][]string{
	"datacenter": {
		"treenode claim new --find VCPU=4,IPV4_ADDRESS=1,CUSTOM_LICENCE=1 --name web",
		"treenode claim move web --below rack-2    # it keeps its address and its licence",
		"treenode claim add web IPV4_ADDRESS=1",
		"treenode history 10.1.0.2                 # who has had this address",
		"treenode status",
	},
	"gpu-farm": {
		"treenode status                           # who has which GPU",
		"treenode find --gpus 2 --model h100       # two that are free, in one machine",
		"treenode run --gpus 2 -- printenv CUDA_VISIBLE_DEVICES",
		"treenode submit --gpus 1 --name demo -- sleep 5",
		"treenode wait demo",
		"treenode jobs",
		"treenode claim new --gpus 2 --find VCPU=8,CUSTOM_LICENCE=1 --name my-claim",
		"treenode claim release my-claim",
	},
}

func exampleNames() []string { return slices.Sorted(maps.Keys(Examples)) }

// LoadExample loads an example into a cluster, unless it is already loaded.
func LoadExample(ctx context.Context, c *client.Client, name string) error {
	if Examples[name] == nil {
		return cmdutil.Usagef("--example: %q is not one of %s", name, strings.Join(exampleNames(), ", "))
	}
	txn, err := exampleTxn(name)
	if err != nil {
		return err
	}
	_, err = c.Txn(ctx, txn)
	if code := client.CodeOf(err); code == wire.CodeTraitExists || code == wire.CodeClassExists || code == wire.CodeDuplicateName || code == wire.CodeProviderExists {
		return nil // loaded by an earlier run with the same --dir
	}
	return err
}

// exampleAggregates has the UUIDs of the aggregates that the examples name.
var exampleAggregates = map[string]string{"farm": "0a9d2d9c-5b0e-4f6e-9d5e-7f1b3c2a4e10"}

// exampleTxn returns one transaction that creates an example's providers and claims, so that an
// example is never partly loaded.
func exampleTxn(name string) (wire.Txn, error) {
	var farm wire.Populate
	for _, file := range exampleFarms[name] {
		var part wire.Populate
		if err := readExample(file, &part); err != nil {
			return wire.Txn{}, err
		}
		farm.Providers = append(farm.Providers, part.Providers...)
	}
	var claims wire.Txn
	if err := readExample(exampleClaims, &claims); err != nil {
		return wire.Txn{}, err
	}
	var ops []wire.Op
	seen := map[string]bool{}
	define := func(name string, op wire.Op) {
		if !seen[name] {
			ops, seen[name] = append(ops, op), true
		}
	}
	for _, p := range farm.Providers {
		for _, trait := range p.Traits {
			if strings.HasPrefix(trait, "CUSTOM_") {
				define(trait, wire.Op{CreateTrait: &wire.TraitName{Name: trait}})
			}
		}
		for _, class := range slices.Concat(slices.Sorted(maps.Keys(p.Inventories)), slices.Sorted(maps.Keys(p.Resources))) {
			if strings.HasPrefix(class, "CUSTOM_") {
				define(class, wire.Op{CreateResourceClass: &wire.ResourceClassName{Name: class}})
			}
		}
		for i, aggregate := range p.Aggregates {
			p.Aggregates[i] = exampleAggregates[aggregate]
			define(aggregate, wire.Op{NameAggregate: &wire.NameAggregate{Aggregate: p.Aggregates[i], Name: aggregate}})
		}
	}
	return wire.Txn{Ops: slices.Concat(ops, []wire.Op{{Populate: &farm}}, claims.Ops)}, nil
}

func readExample[T wire.Populate | wire.Txn](file string, into *T) error {
	text, err := exampleFiles.ReadFile("examples/" + file)
	if err != nil {
		return err
	}
	return cmdutil.DecodeStrict(file, bytes.NewReader(text), into)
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
