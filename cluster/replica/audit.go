package replica

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/audit"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm"
)

// auditLog is an *audit.Writer or an *audit.Spare.
type auditLog interface {
	Add(e audit.Entry) error
	Restored(index uint64) error
	Sync(index uint64) error
	Close() error
	Note(r audit.Record)
}

// openAudit opens the node's audit, if it keeps one. An audit that can't be written
// ends the node, unless it is a spare one: what it would do could not be told.
func (r *Replica) openAudit() error {
	if r.config.AuditDir == "" {
		return nil
	}
	o := audit.Options{
		Node: r.config.NodeID, Cluster: r.owner.ClusterID, Stall: r.config.Timing.Stall, Failed: r.Stop,
		FileBytes: r.config.AuditFileBytes, Files: r.config.AuditFiles,
	}
	if r.config.AuditSpare {
		r.audit = audit.OpenSpare(r.config.AuditDir, o, func(err error) {
			if err != nil {
				r.log.Warn("the audit can't be written, and lacks changes; the node tries again", "error", err)
			} else {
				r.log.Info("the audit can be written again; a gap in it says what is missing")
			}
		})
		return nil
	}
	w, err := audit.Open(r.config.AuditDir, o)
	if err != nil {
		return errs.New(errs.Invalid, err, "audit directory %s", r.config.AuditDir)
	}
	r.audit = w
	return nil
}

func (r *Replica) closeAudit() error {
	if r.audit == nil {
		return nil
	}
	return r.audit.Close()
}

// auditEntry has an entry written that was applied. The audit's errors here are told
// to the node by its Failed.
func (r *Replica) auditEntry(l *raft.Log, results []fsm.Result) {
	if r.audit != nil && (len(results) > 0 || fsm.KindOf(l.Data) == fsm.KindJoinToken) {
		_ = r.audit.Add(audit.Entry{Index: l.Index, Term: l.Term, Data: l.Data, Results: results})
	}
}

// auditMembers has a change of the members written.
func (r *Replica) auditMembers(l *raft.Log) {
	if r.audit == nil || l.Type != raft.LogConfiguration {
		return
	}
	e := audit.Entry{Index: l.Index, Term: l.Term, Members: []string{}, Time: l.AppendedAt.UTC()}
	for _, s := range raft.DecodeConfiguration(l.Data).Servers {
		role := "nonvoter"
		if s.Suffrage == raft.Voter {
			role = "voter"
		}
		e.Members = append(e.Members, string(s.ID)+" at "+string(s.Address)+" "+role)
	}
	_ = r.audit.Add(e)
}

// requestsPerSecond bounds how many requests are noted in the long run, and requestsAtOnce at one
// time: who asks in vain all the time does not fill the audit.
const (
	requestsPerSecond = 10
	requestsAtOnce    = 100
	// requestBytesMax bounds what one says of its path.
	requestBytesMax = 256
)

// NoteRequest has the audit say what somebody asked this node for that is not in the log.
func (r *Replica) NoteRequest(o fsm.Origin, what, outcome string) {
	if r.audit == nil || !r.requests.Allow() {
		return
	}
	r.audit.Note(audit.Record{
		Time: time.Now().UTC(), User: o.User, Project: o.Project, System: o.System, Action: o.Action, APIRequest: o.Request,
		Client: o.Client, GlobalRequest: o.GlobalRequest, Ops: []string{what[:min(len(what), requestBytesMax)]}, Outcome: outcome,
	})
}

// auditRestored notes that a snapshot replaced the state.
func (r *Replica) auditRestored(index uint64) {
	if r.audit != nil {
		_ = r.audit.Restored(index)
	}
}

// auditThrough returns once all up to an index is in the audit, on disk.
func (r *Replica) auditThrough(index uint64) error {
	if r.audit == nil {
		return nil
	}
	return errs.Wrap("the audit", r.audit.Sync(index))
}
