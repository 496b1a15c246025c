package joblist

import (
	"slices"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// maxAhead limits wire.JobsAhead.First.
const maxAhead = 10

// Ahead describes the claims that the leader has marked in Queue as ahead of a job, or returns nil if there are none.
// Claims that are not visible are counted, but not named.
func (src *Source) Ahead(visible func(*Entry) bool) *wire.JobsAhead {
	ahead := &wire.JobsAhead{First: []wire.JobAhead{}}
	for i := range src.Queue {
		item := &src.Queue[i]
		if !item.IsAhead {
			continue
		}
		e := &Entry{Job: src.recordOf(item), State: tree.JobWaiting}
		if e.Job == nil {
			e.Job = ofQueued(0, item)
		}
		addAhead(ahead, item.ID, e, visible)
	}
	if ahead.Total == 0 {
		return nil
	}
	return ahead
}

// RunningAhead is like Ahead, for the claims that have some of a resource class on a machine.
func (src *Source) RunningAhead(machine tree.Provider, class string, visible func(*Entry) bool) *wire.JobsAhead {
	ahead := &wire.JobsAhead{First: []wire.JobAhead{}, RunningOn: machine.Name()}
	for c := range src.State.ConsumersAmong(&tree.ConsumerFilter{In: machine.Area(), Class: class}, tree.UUID{}) {
		j, recorded := src.State.Job(tree.JobOf(c.UUID()))
		if !recorded || j.Consumer != c.UUID() {
			j = src.ofClaim(c)
		}
		addAhead(ahead, j.ID.String(), &Entry{Job: j, State: tree.JobRunning}, visible)
	}
	if ahead.Total == 0 {
		return nil
	}
	return ahead
}

func addAhead(ahead *wire.JobsAhead, id string, e *Entry, visible func(*Entry) bool) {
	ahead.Total++
	if !visible(e) {
		return
	}
	same := slices.IndexFunc(ahead.First, func(a wire.JobAhead) bool { return a.User == e.Person() && a.Name == e.Name })
	if same >= 0 {
		ahead.First[same].Count++
	} else if len(ahead.First) < maxAhead {
		ahead.First = append(ahead.First, wire.JobAhead{ID: id, User: e.Person(), Name: e.Name, Count: 1})
	}
}
