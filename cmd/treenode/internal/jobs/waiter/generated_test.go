package waiter

import (
	"testing"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

func TestOnlyAChangeDuringAPredecessorMayBeFromIt(t *testing.T) {
	at := func(minute int64) *time.Time { return new(time.Unix(60*minute, 0)) }
	change := &scriptChange{at: *at(5)}
	for name, c := range map[string]struct {
		predecessor wire.Job
		want        bool
	}{
		"while it ran":              {wire.Job{StartedAt: at(1), EndedAt: at(9)}, true},
		"as it ended":               {wire.Job{StartedAt: at(1), EndedAt: at(5)}, true},
		"while it waited":           {wire.Job{StartedAt: at(6), EndedAt: at(9)}, false},
		"after its end":             {wire.Job{StartedAt: at(1), EndedAt: at(4)}, false},
		"while its predecessor ran": {wire.Job{StartedAt: at(6), EndedAt: at(9), After: "search"}, true},
		"in an earlier part":        {wire.Job{StartedAt: at(6), EndedAt: at(9), Part: 2}, true},
		"a restore has undone it":   {wire.Job{}, true},
	} {
		if got := change.mayBeFrom(c.predecessor); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
