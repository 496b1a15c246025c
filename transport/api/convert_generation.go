package api

import (
	"fmt"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

func convertRaise(r wire.RaiseGenerations) (tree.Op, *wire.Error) {
	providers, err := generationsOf("providers", r.Providers)
	if err != nil {
		return nil, err
	}
	consumers, err := generationsOf("consumers", r.Consumers)
	return tree.RaiseGenerations{Providers: providers, Consumers: consumers}, err
}

func generationsOf(field string, in []wire.Generation) ([]tree.Generation, *wire.Error) {
	converted := make([]tree.Generation, len(in))
	for i, g := range in {
		u, err := parseUUID("uuid", g.UUID)
		if err != nil {
			return nil, prefixField(fmt.Sprintf("%s[%d]", field, i), err)
		}
		converted[i] = tree.Generation{UUID: u, Generation: g.Generation}
	}
	return converted, nil
}
