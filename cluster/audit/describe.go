package audit

import (
	"slices"
	"time"

	"github.com/treenode/treenode/cluster/internal/replacement"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/secret"
)

// Limits on the targets in a line.
const (
	maxTargets     = 16
	maxTargetBytes = 256
)

// Entry is an applied entry of the Raft log.
type Entry struct {
	Index, Term uint64
	// Data is the encoded entry, and Results are the results of its commands.
	// Neither may be modified.
	Data    []byte
	Results []fsm.Result
	// Members is set only for a membership change, and describes each member of the
	// new configuration. Time is then when the change was proposed.
	Members []string
	Time    time.Time
}

// Records returns the audit records of an entry.
func (e *Entry) Records() ([]Record, error) {
	if e.Members != nil {
		r := Record{Kind: Members, Index: e.Index, Term: e.Term, Time: e.Time}
		for _, m := range e.Members {
			r.Targets = append(r.Targets, "member:"+truncateTarget(m))
		}
		return []Record{r}, nil
	}
	entry, err := fsm.DecodeEntry(e.Data)
	if err != nil {
		return nil, err
	}
	if entry.Kind == fsm.KindJoinToken {
		if replacement.IsRecord(entry.JoinToken.Token.ID) { // the change of members has its own record
			return nil, nil
		}
		return []Record{e.joinTokenRecord(entry)}, nil
	}
	if entry.Kind == fsm.KindSetTime {
		return []Record{e.setTimeRecord(entry)}, nil
	}
	if entry.Kind == fsm.KindLevel && len(e.Results) > 0 {
		return []Record{e.separateRecord(entry)}, nil
	}
	all := make([]Record, len(entry.Commands))
	for i, command := range entry.Commands {
		cmd, err := fsm.DecodeCommand(command)
		if err != nil {
			return nil, err
		}
		r := &all[i]
		*r = Record{
			Kind: Change, Index: e.Index, Term: e.Term, Command: i, Time: time.UnixMicro(int64(entry.At)).UTC(),
			RequestID: cmd.RequestID.String(), Outcome: Applied,
		}
		// An origin from a newer version cannot be decoded here; it remains in the
		// Raft log.
		if o, known, err := entry.Origin(i); err == nil && known {
			r.User = o.User
			r.Project = o.Project
			r.System = o.System
			r.Action = o.Action
			r.APIRequest = o.Request
			r.Client = o.Client
			r.GlobalRequest = o.GlobalRequest
		}
		result := e.Results[i]
		switch {
		case cmd.IsMarker(): // a marker belongs to another request, and its rejection means nothing
			r.Ops = []string{cmd.MarkerName()}
		case result.Refused != nil:
			r.Outcome = result.Refused.Code.String()
		}
		if result.Replayed {
			r.Replayed, r.First = true, result.Index
		}
		for _, op := range cmd.Txn.Ops {
			if kind := op.Kind(); !slices.Contains(r.Ops, kind) {
				r.Ops = append(r.Ops, kind)
			}
			r.addTargets(op)
		}
		r.addReleasedRecords(result.Touched)
		r.addChanges(result.Touched)
	}
	return all, nil
}

// separateRecord returns the record of a raise to fsm.LevelSpaces that has given spaces to pools which overlap.
func (e *Entry) separateRecord(entry fsm.Entry) Record {
	r := Record{Kind: Change, Index: e.Index, Term: e.Term, Time: time.UnixMicro(int64(entry.At)).UTC(), Outcome: Applied, Ops: []string{"separate_pools"}}
	for _, p := range e.Results[0].Touched.Providers() {
		r.addTarget("provider", p.Name())
	}
	r.addChanges(e.Results[0].Touched)
	return r
}

// joinTokenRecord returns the record of a join token change. The Raft log holds
// only a hash of the token's secret, and the record omits even that.
func (e *Entry) joinTokenRecord(entry fsm.Entry) Record {
	change := entry.JoinToken
	r := Record{
		Kind: JoinToken, Index: e.Index, Term: e.Term, Time: time.UnixMicro(int64(entry.At)).UTC(),
		Ops: []string{change.Op.String()}, User: change.Token.By,
	}
	r.addTarget("token", change.Token.ID)
	for _, about := range []struct{ kind, name string }{{"node", change.Token.Node}, {"member", change.Token.UsedBy}} {
		if about.name != "" {
			r.addTarget(about.kind, about.name)
		}
	}
	return r
}

func truncateTarget(s string) string { return s[:min(len(s), maxTargetBytes)] }

func (r *Record) addTarget(kind, name string) {
	if len(r.Targets) == maxTargets {
		r.More++
		return
	}
	if t := truncateTarget(kind + ":" + secret.RedactIfToken(name)); !slices.Contains(r.Targets, t) {
		r.Targets = append(r.Targets, t)
	}
}

// addTargets adds the objects that op refers to.
func (r *Record) addTargets(op tree.Op) {
	if _, ok := op.(tree.SetLastSeen); ok { // it changes no claim, so no history must show it
		return
	}
	for t := range tree.Targets(op) {
		r.addTarget(string(t.Noun), t.Name())
	}
}

// addReleasedRecords adds the expired leases that a command has released, because removing their user does not
// name them, and changes none of their values. Members of earlier versions would write another line.
func (r *Record) addReleasedRecords(t *tree.Touched) {
	if t == nil || t.Rules() < tree.RulesHolders || !slices.Contains(r.Ops, tree.RemoveUser{}.Kind()) {
		return
	}
	for _, expired := range t.ReleasedExpired() {
		r.addTarget("consumer", expired.Consumer.String())
	}
}
