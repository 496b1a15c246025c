package api

import (
	"cmp"
	"iter"
	"net/http"
	"slices"
	"strings"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// limitRoutes manage the resource limits of projects.
func limitRoutes() []route {
	return []route{
		readRoute("/v1/limits", wire.LimitsAnswer{}, (*call).listLimits, "project", "limit", "after"),
		writeRoute(http.MethodPut, "/v1/limits/{project}/{class}", wire.LimitRequest{}, (*call).setLimit),
		writeRoute(http.MethodDelete, "/v1/limits/{project}/{class}", nil, (*call).removeLimit),
	}
}

func (c *call) setLimit() (response, error) {
	var body wire.LimitRequest
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	return c.changeLimit(&body.Limit)
}

func (c *call) removeLimit() (response, error) { return c.changeLimit(nil) }

func (c *call) changeLimit(limit *int64) (response, error) {
	return c.mutateOps("", nil, wire.Op{SetLimit: &wire.SetLimit{Project: c.r.PathValue("project"), ResourceClass: c.r.PathValue("class"), Limit: limit}})
}

func convertLimit(l wire.SetLimit) (tree.Op, *wire.Error) {
	converted := tree.SetLimit{Project: l.Project, Class: l.ResourceClass, Amount: tree.NoLimit}
	if l.Limit == nil {
		return converted, nil
	}
	converted.Amount = *l.Limit
	if converted.Amount < 0 {
		return nil, reject(wire.CodeInvalid, "limit", "the limit is %d; it must not be negative", converted.Amount)
	}
	return converted, nil
}

// listLimits lists the limits of one project or of all. The cursor is project/class of the last limit;
// a class contains no slash.
func (c *call) listLimits() (response, error) {
	limit, err := c.limitParam(wire.PageProvidersMax)
	if err != nil {
		return response{}, err
	}
	view, err := c.view()
	if err != nil {
		return response{}, err
	}
	project, class := "", ""
	if after := c.query.Get("after"); after != "" {
		slash := strings.LastIndexByte(after, '/')
		if slash < 0 {
			return response{}, reject(wire.CodeInvalid, "after", "%q is not a valid page cursor: use the \"next\" value of the previous page", excerpt(after))
		}
		project, class = after[:slash], after[slash+1:]
	}
	var all iter.Seq[tree.Limit]
	if filter := c.query.Get("project"); filter != "" {
		all = slices.Values(view.Tree.LimitsOf(filter))
	} else {
		all = view.Tree.Limits(project)
	}
	found, more, err := collect(c.r.Context(), all, limit, func(l tree.Limit) bool {
		return cmp.Or(strings.Compare(l.Project, project), strings.Compare(l.Class, class)) > 0
	})
	if err != nil {
		return response{}, err
	}
	next := ""
	if more {
		next = found[len(found)-1].Project + "/" + found[len(found)-1].Class
	}
	return listResponse(stateOf(view), "limits", found, showLimit, next), nil
}

func showLimit(l tree.Limit) wire.Limit {
	return wire.Limit{Project: l.Project, ResourceClass: l.Class, Limit: l.Amount, Used: l.Used}
}

// exceededLimit returns the project limit that claiming r would exceed, or nil.
func (c *call) exceededLimit(s *tree.State, q wire.Question, r *candidates.Request) *wire.LimitExceeded {
	rejected := candidates.Beyond(s, q.Project, r, 1)
	if rejected == nil {
		return nil
	}
	apiErr := fromTree(rejected)
	c.addLimitHolders(apiErr)
	return apiErr.Limit
}

// addLimitHolders adds the project's or user's largest holders to a limit error, if the caller may read
// consumers. It adds none if the state can't be read in time.
func (c *call) addLimitHolders(rejected *wire.Error) {
	if rejected.Limit == nil || !c.s.policy.Allows(policy.ReadConsumers, c.out.identity, "") {
		return
	}
	view, err := c.s.node.Read(c.r.Context(), cluster.Stale, 0)
	if err != nil {
		return
	}
	l, budget := rejected.Limit, maxScannedClaims
	selection, err := resolveConsumerFilter(view.Tree, consumerFilter{project: l.Project, user: l.User, class: l.ResourceClass})
	if err != nil {
		return
	}
	for consumer := range view.Tree.ConsumersAmong(selection, tree.UUID{}) {
		if budget--; budget < 0 {
			break
		}
		if !selection.Holds(consumer) {
			continue
		}
		holder := showHolder(consumer)
		holder.Since = timeOf(consumer.UpdatedAt())
		for _, a := range consumer.Allocations() {
			if a.Class == l.ResourceClass {
				holder.Amount += a.Amount
				holder.On = append(holder.On, a.Provider.Name())
			}
		}
		if holder.Amount > 0 {
			l.Holders = append(l.Holders, holder)
		}
	}
	l.Holders, l.MoreHolders = largestHolders(l.Holders)
}
