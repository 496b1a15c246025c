package propose

import (
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/failpoint"
	"github.com/treenode/treenode/cluster/internal/event"
	"github.com/treenode/treenode/fsm"
)

// proposeEntry submits a batch of commands to Raft as one log entry. It returns once Raft has fixed the
// entry's position; the results are delivered asynchronously. The batch fails unless this node is the
// leader.
func (pr *Proposer) proposeEntry(batch []*proposal, release func(succeeded bool)) {
	entry, err := pr.encodeEntry(batch)
	if err != nil {
		failAll(batch, err)
		release(false)
		return
	}
	start := time.Now()
	wait := pr.Append(entry)
	go func() {
		applied, err := wait()
		release(err == nil) // before delivering results, which triggers the clients' next commands
		if err != nil {
			failAll(batch, err)
			return
		}
		pr.Observe(event.Event{Kind: event.Commit, Took: applied.Started.Sub(start), Count: len(batch)})
		failpoint.Reach(failpoint.CommitAnswer)
		results := applied.Results
		for _, p := range batch {
			res := proposalResult{result: results[0]}
			if results = results[1:]; p.note != nil {
				results = results[1:]
			}
			if p.trace != nil {
				res.timings = &proposalTimings{
					proposed: start, committed: applied.Started, applied: applied.Ended,
					index: applied.Index, term: applied.Term, commands: len(batch),
				}
			}
			p.done <- res
		}
	}()
}

// encodeEntry encodes a batch as a log entry, with each command followed by its note. It fails if the disk is full.
func (pr *Proposer) encodeEntry(batch []*proposal) ([]byte, error) {
	if othersHaveSpace, diskErr := pr.CheckSpace(); diskErr != nil {
		code := errs.NotReady
		if othersHaveSpace {
			code = errs.NoLeader // another voter will take over soon
		}
		return nil, errs.New(code, diskErr, "node %s does not accept writes", pr.NodeID)
	}
	commands := make([][]byte, 0, len(batch))
	origins := make([]*fsm.Origin, 0, len(batch))
	hasOrigin := false
	for _, p := range batch {
		var origin *fsm.Origin
		if p.source != nil {
			origin, hasOrigin = &p.source.logged, true
		}
		commands, origins = append(commands, p.command), append(origins, origin)
		if p.note != nil {
			commands, origins = append(commands, p.note), append(origins, origin)
		}
	}
	at, err := pr.Stamp()
	switch {
	case err != nil:
		return nil, err
	case hasOrigin:
		return fsm.EncodeOrigins(at, commands, origins), nil
	}
	return fsm.EncodeBatch(at, commands), nil
}
