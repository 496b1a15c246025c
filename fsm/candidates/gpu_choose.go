package candidates

import (
	"cmp"
	"errors"
	"slices"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/gpu"
)

// chooseOneModel implements Choose for several consumers whose GPUs must all be of
// one model. It tries the models in the order in which a search finds them, and takes
// the first of those that spread best and then share least. If none has room for all
// consumers, the error describes the one that came closest.
func chooseOneModel(s *tree.State, at tree.Time, c *Choice) (tree.Claim, *tree.State, error) {
	open := *c.Request.GPUs
	open.several = true
	stepsLeft := c.Request.MaxSteps
	var best *choiceBuilder
	var closest *NoRoom
	for best == nil || !best.isIdeal() {
		attempt, gpus := *c, open
		attempt.Request.GPUs = &gpus
		p := &choiceBuilder{choice: &attempt, at: at, state: s, stepsLeft: stepsLeft}
		var first Candidate
		found, err := p.findFirst(&attempt.Request, &first)
		if err != nil {
			return tree.Claim{}, nil, err
		}
		if !found && best != nil {
			break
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
		err = p.placeAllOfOneModel()
		switch noRoom, ok := errors.AsType[*NoRoom](err); {
		case err == nil:
			if best == nil || cmp.Or(slices.Compare(p.perArea, best.perArea), cmp.Compare(p.shared, best.shared)) < 0 {
				best = p
			}
		case !ok || !found:
			return tree.Claim{}, nil, err
		case closest == nil || noRoom.Chosen > closest.Chosen:
			closest = noRoom
		}
		stepsLeft = p.stepsLeft
	}
	return best.claim, best.state, nil
}

// placeAllOfOneModel is placeAll with a second attempt. Giving the idle GPUs to the first
// consumers can leave the last one many shares of too few devices.
func (p *choiceBuilder) placeAllOfOneModel() error {
	start, r := *p, &p.choice.Request
	err := p.placeAll()
	if noRoom, ok := errors.AsType[*NoRoom](err); !ok || noRoom.Chosen == 0 || r.totalsByClass()[gpu.Class] == 1 || !hasSharableGPU(start.state) {
		return err
	}
	start.stepsLeft = p.stepsLeft
	*p, r.GPUs.mostFree = start, true
	return p.placeAll()
}

// isIdeal reports whether no other placement could spread better or share less.
func (p *choiceBuilder) isIdeal() bool {
	return p.shared == 0 && (len(p.perArea) == 0 || p.perArea[0]-p.perArea[len(p.perArea)-1] <= 1)
}

// needsOneModel reports whether chooseOneModel applies.
func (c *Choice) needsOneModel() bool {
	g := c.Request.GPUs
	return g != nil && g.OneModel && len(c.Consumers) > 1 && c.Request.totalsByClass()[gpu.Class] > 0
}
