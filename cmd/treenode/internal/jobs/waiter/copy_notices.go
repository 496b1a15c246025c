package waiter

import (
	"context"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
)

// This file tells the user at a submission how the files of earlier jobs restrict a job with a copy.

// attemptMarks returns the marks of the attempts that the submission's retries follow.
func (a *admission) attemptMarks() (marks []projectcopy.Mark) {
	for _, o := range a.Orders {
		if o.Follows != nil && o.Job.Copy != nil && !slices.ContainsFunc(marks, func(m projectcopy.Mark) bool { return m.Job == o.Follows.Job }) {
			marks = append(marks, projectcopy.Mark{Project: o.Job.Copy.Project, Job: o.Follows.Job})
		}
	}
	return marks
}

// predecessorMarks returns the marks that the predecessors of a job would have in its project.
func (a *admission) predecessorMarks(o *Order) (marks []projectcopy.Mark) {
	if o.Job.Copy == nil {
		return nil
	}
	for id := range strings.FieldsSeq(string(a.Files[o.ResultsFile])) {
		marks = append(marks, projectcopy.Mark{Project: o.Job.Copy.Project, Job: id})
	}
	return marks
}

// followAttempt says where a retry can find the files of its earlier attempt, unless all machines have them. It returns
// the survey with only those machines as eligible.
func (a *admission) followAttempt(o *Order, survey dispatch.Survey) *dispatch.Survey {
	if o.Follows == nil {
		return &survey
	}
	last := o.Follows.Machine
	having := slices.DeleteFunc(slices.Clone(survey.Eligible), func(name string) bool {
		return survey.Reports[name] == nil || survey.Reports[name].CopyOf(o.Follows.Job) == nil
	})
	isAllowed := slices.ContainsFunc(o.Machines, func(m dispatch.Machine) bool { return m.Name == last && !m.Unfit })
	if isAllowed && survey.Reports[last] == nil && len(having) == 0 {
		having = []string{last}
	}
	if len(having) == 0 {
		a.say(dispatch.MovedText(last, isAllowed))
	} else if !slices.Equal(having, survey.Eligible) {
		a.say("a retry waits for " + anyOf(having) + ", which has the files of its earlier attempt")
		survey.Eligible = having
	}
	return &survey
}

// warnOfSpreadResults warns if the predecessors may run on several machines, and one of those does not share the project.
func (a *admission) warnOfSpreadResults(ctx context.Context) {
	o, reports := *a.Orders[0], a.surveys[0].Reports
	o.Machines = a.ResultMachines
	if o.Job.Copy != nil && slices.ContainsFunc(o.Machines, func(m dispatch.Machine) bool { return reports[m.Name] == nil }) {
		reports = a.server.newFleet(ctx, &o, a.client).Inspect(ctx, projectcopy.Query{})
	}
	for _, m := range o.Machines {
		if report := reports[m.Name]; report != nil && !report.Shared {
			a.say("warning: the jobs that --after selects may leave their results on different machines, and " + m.Name +
				" does not share the project. This job then fails. To prevent that, submit all the jobs with the same --below MACHINE")
			return
		}
	}
}
