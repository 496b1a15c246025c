package candidates

import (
	"errors"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
)

// chooseOneModel implements Choose for several consumers whose GPUs must all be of
// one model. It tries the models in the order in which a search finds them. If none
// has room for all consumers, the error describes the one that came closest.
func chooseOneModel(s *tree.State, at tree.Time, c *Choice) (tree.Claim, *tree.State, error) {
	open := *c.Request.GPUs
	open.several = true
	stepsLeft := c.Request.MaxSteps
	var closest *NoRoom
	for {
		attempt, gpus := *c, open
		attempt.Request.GPUs = &gpus
		p := &choiceBuilder{choice: &attempt, at: at, state: s, stepsLeft: stepsLeft}
		var first Candidate
		found, err := p.findFirst(&attempt.Request, &first)
		if err != nil {
			return tree.Claim{}, nil, err
		}
		if !found && closest != nil {
			return tree.Claim{}, nil, closest
		}
		if found { // otherwise, placeAll reports the lack of room
			i := slices.IndexFunc(first.Allocations, func(a Allocation) bool { return a.Class == gpu.Class })
			model := newGPUPlan(s, &attempt.Request).device(first.Allocations[i].Provider).model
			gpus.only, gpus.excluded = &model, nil
			open.excluded = append(open.excluded, model)
		}
		if err = p.placeAll(); err == nil {
			return p.claim, p.state, nil
		}
		noRoom, ok := errors.AsType[*NoRoom](err)
		if !ok || !found {
			return tree.Claim{}, nil, err
		}
		if closest == nil || noRoom.Chosen > closest.Chosen {
			closest = noRoom
		}
		stepsLeft = p.stepsLeft
	}
}

// needsOneModel reports whether chooseOneModel applies.
func (c *Choice) needsOneModel() bool {
	g := c.Request.GPUs
	return g != nil && g.OneModel && len(c.Consumers) > 1 && c.Request.totalsByClass()[gpu.Class] > 0
}
