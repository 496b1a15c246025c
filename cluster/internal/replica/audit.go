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
	RestoredView(v *fsm.View) error
	Sync(index uint64) error
	Flush() error
	Close() error
	Note(r audit.Record)
}

// openAudit opens the audit log, if one is configured. A write failure stops the
// node, because its changes would go unrecorded, unless the audit log is
// best-effort (AuditSpare).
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
				r.log.Warn("cannot write the audit log, so changes are missing from it; will retry", "error", err)
			} else {
				r.log.Info("the audit log is writable again; a gap record shows which changes are missing")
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

// auditEntry queues an applied entry for the audit log. Errors reach the node
// through audit.Options.Failed.
func (r *Replica) auditEntry(l *raft.Log, results []fsm.Result) {
	if r.audit != nil && (len(results) > 0 || fsm.KindOf(l.Data) == fsm.KindJoinToken) {
		_ = r.audit.Add(audit.Entry{Index: l.Index, Term: l.Term, Data: l.Data, Results: results})
	}
}

// auditMembers queues a membership change for the audit log.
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

// These limit the rate of audited requests, so that a client that keeps failing
// cannot fill the audit log.
const (
	auditRequestRate  = 10
	auditRequestBurst = 100
	// maxAuditRequestBytes limits the length of a request's description.
	maxAuditRequestBytes = 256
)

// AuditRequest audits a request to this node that does not appear in the Raft log.
func (r *Replica) AuditRequest(o fsm.Origin, what, outcome string) {
	if r.audit == nil || !r.auditLimiter.Allow() {
		return
	}
	r.audit.Note(audit.Record{
		Time: time.Now().UTC(), User: o.User, Project: o.Project, System: o.System, Action: o.Action, APIRequest: o.Request,
		Client: o.Client, GlobalRequest: o.GlobalRequest, Ops: []string{what[:min(len(what), maxAuditRequestBytes)]}, Outcome: outcome,
	})
}

// auditRestored records that a snapshot replaced the state.
func (r *Replica) auditRestored(v *fsm.View) {
	if r.audit != nil {
		_ = r.audit.RestoredView(v)
	}
}

// FlushAudit blocks until the applied entries can be read from the audit log.
func (r *Replica) FlushAudit() error {
	if r.audit == nil {
		return nil
	}
	if err := r.audit.Flush(); err != nil {
		return errs.New(errs.NotReady, err, "this node's audit log is not up to date")
	}
	return nil
}

// syncAudit blocks until the audit log is durable up to index.
func (r *Replica) syncAudit(index uint64) error {
	if r.audit == nil {
		return nil
	}
	return errs.Wrap("flushing the audit log", r.audit.Sync(index))
}
