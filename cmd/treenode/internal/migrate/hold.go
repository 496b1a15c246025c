package migrate

import (
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// endOf has a claim that comes along end when that of the source does. One that ends with its
// holder comes without an end, and is listed: the holder can't follow, but may still use what it
// has. A claim that stays can be seen and released; what was given out twice can't be taken back.
// A claim with both a lease and a time keeps the time, because its holder stops then.
func (p *planner) endOf(c *Consumer) []wire.Op {
	if c.LeaseSeconds != 0 && c.Until == nil {
		p.plan.Summary.WithoutEnd = append(p.plan.Summary.WithoutEnd, c.UUID)
	}
	if c.Until == nil {
		return nil
	}
	return []wire.Op{holdUntil(c.UUID, *c.Until)}
}

// newEnd has a claim that is there already end when that of the source does by now.
func (p *planner) newEnd(want, have *Consumer) []wire.Op {
	switch {
	case !have.ends():
		return nil
	case want.Until == nil:
		return []wire.Op{{Hold: &wire.HoldConsumer{Consumer: want.UUID}}}
	case have.Until != nil && have.Until.Sub(*want.Until).Abs() <= endsAlike:
		return nil
	}
	return []wire.Op{holdUntil(want.UUID, *want.Until)}
}

// endsAlike is how much later a claim may end at the target: it takes whole seconds from when it
// gets them, which is some time after the plan.
const endsAlike = 5 * time.Minute

func holdUntil(consumer string, until time.Time) wire.Op {
	left := int64(time.Until(until)/time.Second) + 1
	return wire.Op{Hold: &wire.HoldConsumer{Consumer: consumer, ForSeconds: min(max(left, 1), wire.ForSecondsMax)}}
}
