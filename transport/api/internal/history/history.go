package history

import (
	"github.com/treenode/treenode/cluster/audit"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/api/internal/apierr"
	"github.com/treenode/treenode/transport/api/internal/convert"
	"github.com/treenode/treenode/transport/api/internal/jobs"
	"github.com/treenode/treenode/transport/api/internal/rest"
	"github.com/treenode/treenode/transport/api/internal/show"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// history returns the history of a provider, consumer, project, job or id from this node's own audit log.
func (a *Log) history(c *rest.Call) (rest.Response, error) {
	limit, since, err := a.auditParams(c)
	if err != nil {
		return rest.Response{}, err
	}
	subject := c.Query.Get("of")
	if kind, name := convert.SplitSubject(subject); name == "" {
		if kind != "" {
			return rest.Response{}, apierr.New(wire.CodeInvalid, "of", "%q has no name after the colon", apierr.Excerpt(subject))
		}
		return rest.Response{}, apierr.New(wire.CodeInvalid, "of", "specify the provider, consumer, project or id whose history you want")
	}
	ownOnly := c.Action == policy.ReadOwnHistory
	var view *fsm.View
	var job *tree.Job
	err = c.Check(func(v *fsm.View) error {
		view, job = v, jobs.HistorySubject(c, v, subject)
		if !ownOnly || job != nil {
			return nil
		}
		own, err := ownHistorySubject(c, v.Tree, subject)
		if err == nil {
			subject = own
		}
		return err
	})
	if err != nil {
		return rest.Response{}, err
	}
	q, current := convert.HistoryQuery(view.Tree, subject)
	if job != nil {
		q, current = jobHistoryQuery(job)
	}
	q.Since = since
	q.Limit = limit
	q.After = c.Query.Get("after")
	known := audit.Known{}
	page, err := a.Search(c, view.Index, func() (audit.Page, error) {
		var err error
		if known, err = audit.KnownSince(a.Dir); err != nil {
			return audit.Page{}, err
		}
		if ownOnly {
			return a.ownHistory(c, view.Tree, q)
		}
		return audit.History(c.Context(), a.Dir, q)
	})
	if err != nil {
		return rest.Response{}, err
	}
	return rest.Response{Body: wire.History{
		Node: c.Node.Status().NodeID, Of: current, KnownSince: known.Time, KnownIndex: known.Index, Records: show.AuditPage(page), Next: page.Next,
		OnlyOwn: ownOnly && q.ID != "",
	}}, nil
}

// jobHistoryQuery is convert.HistoryQuery for the record of a job, and the claim with which it has started.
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
