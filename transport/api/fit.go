package api

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

func fitRoute() route {
	return route{method: http.MethodPost, path: "/v1/fit", reads: true, body: wire.Fit{}, response: wire.Fittings{}, serve: (*call).fit}
}

func (c *call) fit() (response, error) {
	var body wire.Fit
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	if len(body.Questions) > wire.FitQuestionsMax {
		return response{}, reject(wire.CodeTooLarge, "questions", "the request has %d questions; the limit is %d", len(body.Questions), wire.FitQuestionsMax)
	}
	for i, q := range body.Questions {
		if q.After != nil {
			return response{}, reject(wire.CodeInvalid, fmt.Sprintf("questions[%d].after", i), "\"after\" must be set at the top level, where it applies to all questions")
		}
	}
	scope, err := c.beginQuery(body.After)
	if err != nil {
		return response{}, err
	}
	defer scope.release()
	count := wire.Fittings{State: scope.state, Fittings: []wire.Fitting{}}
	for _, q := range body.Questions {
		if err := c.r.Context().Err(); err != nil {
			return response{}, err
		}
		fitting, err := fitOrProblem(scope.tree, q)
		if err != nil {
			return response{}, err
		}
		count.Fittings = append(count.Fittings, fitting)
	}
	return response{body: count}, nil
}

// fitOrProblem is like fit, but reports an invalid question in Fitting.Problem instead of as an error.
func fitOrProblem(s *tree.State, q wire.Question) (wire.Fitting, error) {
	fitting, err := fit(s, q)
	var rejected *wire.Error
	if errors.As(err, &rejected) {
		return wire.Fitting{Problem: rejected.Message}, nil
	}
	return fitting, err
}

func fit(s *tree.State, q wire.Question) (wire.Fitting, error) {
	q, err := expandQuestion(q)
	if err != nil {
		return wire.Fitting{}, err
	}
	r, err := requestOf(s, q)
	if err != nil {
		return wire.Fitting{}, err
	}
	count, err := candidates.Fit(s, r)
	if err != nil {
		return wire.Fitting{}, invalidSearchError(s, r, err)
	}
	fitting := wire.Fitting{Times: count.Times, Exact: count.Exact, Trees: int64(count.Trees), Ends: count.Ends}
	if allowed, by := candidates.Allowed(s, q.Project, r); allowed < fitting.Times {
		limit := showLimit(*by)
		fitting.Times = allowed
		fitting.Exact = true
		fitting.Ends = by.Class
		fitting.Limit = &limit
	}
	return fitting, nil
}
