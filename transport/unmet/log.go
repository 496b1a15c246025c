package unmet

import (
	"fmt"
	"runtime/debug"
	"slices"
	"sync"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

const (
	maxQueries = 300
	// maxPending limits how many states are retained for explanations.
	maxPending    = 32
	maxQueryBytes = 4096 // longer query strings are truncated
)

// Log retains the most recent queries that had no candidates. The zero value is
// ready to use, and is safe for concurrent use.
type Log struct {
	// Failed, if not nil, is called when an explanation fails, which is always a
	// bug.
	Failed func(error)

	mu            sync.Mutex
	queries       []*wire.UnmetQuestion // oldest first; entries are replaced, never modified
	pending       []pendingQuery
	workerRunning bool
}

type pendingQuery struct {
	query   *wire.UnmetQuestion
	state   *tree.State
	request *candidates.Request
	done    func(blockingKind string)
}

// Add records a query that had no candidates, and explains it in the background. It
// calls done with the kind of the condition that eliminated the last tree, or with
// "unexplained" if too many queries are pending or the explanation fails.
func (l *Log) Add(q wire.UnmetQuestion, s *tree.State, r *candidates.Request, done func(blockingKind string)) {
	q.Query = q.Query[:min(len(q.Query), maxQueryBytes)]
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queries) == maxQueries {
		l.queries = slices.Delete(l.queries, 0, 1)
	}
	l.queries = append(l.queries, &q)
	if len(l.pending) == maxPending {
		done("unexplained")
		return
	}
	l.pending = append(l.pending, pendingQuery{&q, s, r, done})
	if !l.workerRunning {
		l.workerRunning = true
		go l.explainPending()
	}
}

// explainPending explains queries until none is pending.
func (l *Log) explainPending() {
	for {
		l.mu.Lock()
		if len(l.pending) == 0 {
			l.workerRunning, l.pending = false, nil
			l.mu.Unlock()
			return
		}
		next := l.pending[0]
		l.pending = slices.Delete(l.pending, 0, 1)
		l.mu.Unlock()
		explanation, err := next.explain()
		if err != nil {
			if l.Failed != nil {
				l.Failed(err)
			}
			next.done("unexplained")
			continue
		}
		next.done(Emptied(explanation))
		explained := *next.query
		explained.Explanation = explanation
		l.mu.Lock()
		if i := slices.Index(l.queries, next.query); i >= 0 {
			l.queries[i] = &explained
		}
		l.mu.Unlock()
	}
}

// explain calls Explain and converts a panic into an error, because nothing else on
// this goroutine would recover it.
func (w pendingQuery) explain() (explanation *wire.Explanation, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return Explain(w.state, w.request, nil)
}

// Of returns the queries with the given request ID or global request ID, newest
// first. If request is empty, it returns all queries.
func (l *Log) Of(request string) []wire.UnmetQuestion {
	l.mu.Lock()
	defer l.mu.Unlock()
	found := []wire.UnmetQuestion{}
	for _, q := range slices.Backward(l.queries) {
		if request == "" || q.Request == request || q.Global == request {
			found = append(found, *q)
		}
	}
	return found
}
