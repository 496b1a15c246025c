package api

import (
	"strings"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/audit"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// history returns the history of a provider, consumer or project from this node's own audit log.
func (c *call) history() (response, error) {
	limit, since, err := c.auditParams()
	if err != nil {
		return response{}, err
	}
	subject := c.query.Get("of")
	if kind, name := splitSubject(subject); name == "" {
		if kind != "" {
			return response{}, reject(wire.CodeInvalid, "of", "%q has no name after the colon", excerpt(subject))
		}
		return response{}, reject(wire.CodeInvalid, "of", "specify the provider, consumer or project whose history you want")
	}
	view, err := c.s.node.Read(c.r.Context(), cluster.Stale, 0)
	if err != nil {
		return response{}, err
	}
	ownOnly := c.action == policy.ReadOwnHistory
	job := c.jobHistorySubject(view, subject)
	if ownOnly && job == nil {
		if subject, err = c.ownHistorySubject(view.Tree, subject); err != nil {
			return response{}, err
		}
	}
	q, current := historyQuery(view.Tree, subject)
	if job != nil {
		q, current = jobHistoryQuery(job)
	}
	q.Since = since
	q.Limit = limit
	q.After = c.query.Get("after")
	known := audit.Known{}
	page, err := c.searchAudit(view.Index, func() (audit.Page, error) {
		var err error
		if known, err = audit.KnownSince(c.s.auditDir); err != nil {
			return audit.Page{}, err
		}
		if ownOnly {
			return c.ownHistory(view.Tree, q)
		}
		return audit.History(c.r.Context(), c.s.auditDir, q)
	})
	if err != nil {
		return response{}, err
	}
	return response{body: wire.History{
		Node: c.s.node.Status().NodeID, Of: current, KnownSince: known.Time, KnownIndex: known.Index, Records: showAuditPage(page), Next: page.Next,
	}}, nil
}

// splitSubject splits a subject such as provider:x. Without a known kind as a prefix, the entire
// subject is the name.
func splitSubject(subject string) (kind, name string) {
	kind, name, found := strings.Cut(subject, ":")
	if found && (kind == "provider" || kind == "consumer" || kind == "project") {
		return kind, name
	}
	return "", subject
}

// historyQuery builds the audit query for a subject, and returns the object that it currently refers
// to, or nil. The query also matches an object under its former names, and deleted objects. A name that
// is neither a provider nor a consumer may be a project, which exists only as an attribute of
// consumers.
func historyQuery(s *tree.State, subject string) (q audit.HistoryQuery, current *wire.HistoryOf) {
	kind, name := splitSubject(subject)
	q.Names = []string{subject}
	uuid, isUUID := tree.ParseUUID(name)
	if isUUID { // add the canonical spelling
		q.Names = append(q.Names, uuid.String())
	}
	if kind == "" || kind == "provider" {
		if p, ok := s.Find(tree.ByName(name)); ok {
			q.Names = append(q.Names, p.UUID().String())
			return q, &wire.HistoryOf{Kind: "provider", UUID: p.UUID().String(), Name: p.Name()}
		}
		if p, ok := s.Find(tree.ByUUID(uuid)); ok && isUUID {
			q.Called = "provider:" + p.Name()
			return q, &wire.HistoryOf{Kind: "provider", UUID: uuid.String(), Name: p.Name()}
		}
	}
	if kind == "" || kind == "consumer" {
		if u, ok := s.Named(tree.OfConsumer, name); ok {
			q.Names = append(q.Names, u.String())
			return q, &wire.HistoryOf{Kind: "consumer", UUID: u.String(), Name: name}
		}
		if _, ok := s.FindConsumer(uuid); ok && isUUID {
			return q, &wire.HistoryOf{Kind: "consumer", UUID: uuid.String()}
		}
	}
	if kind == "" || kind == "project" {
		q.Project = name
		q.Consumers = projectConsumers(s, name)
		if len(q.Consumers) > 0 {
			current = &wire.HistoryOf{Kind: "project", Name: name}
		}
	}
	q.Gone = kind != "project"
	return q, current
}

// jobHistoryQuery is historyQuery for the record of a job, and the claim with which it has started.
func jobHistoryQuery(j *tree.Job) (audit.HistoryQuery, *wire.HistoryOf) {
	q := audit.HistoryQuery{Names: []string{jobTargetPrefix + j.ID.String()}}
	of := &wire.HistoryOf{Kind: string(tree.JobTarget), Name: j.ID.String()}
	if !j.Consumer.IsZero() {
		of.UUID = j.Consumer.String()
		q.Names = append(q.Names, "consumer:"+of.UUID)
	}
	return q, of
}

// jobTargetPrefix precedes the ID of a job in the targets of an audit record.
const jobTargetPrefix = string(tree.JobTarget) + ":"

// projectConsumers returns the UUIDs of a project's consumers.
func projectConsumers(s *tree.State, project string) []string {
	selection := &tree.Choice{Owned: tree.Owned{Projects: []string{project}}}
	var all []string
	for c := range s.ConsumersAmong(selection, tree.UUID{}) {
		if selection.Holds(c) {
			all = append(all, c.UUID().String())
		}
	}
	return all
}
