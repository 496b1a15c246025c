package submit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/transport/wire"
)

// This file decides the environment of a retry. A retry has the variables of the job that it replaces. Secrets are not on the
// disk, so they come from the caller, if the caller has values that fit.

// AllVariables stands for the caller's whole environment in RetryOptions.PresentVariables.
const AllVariables = "ALL"

// restorer makes the environments of the jobs that one command retries.
type restorer struct {
	present map[string]string
	// given names the variables of --env.
	given nameSet
	// distinctive has, for each name of jobs, the secrets in which those jobs were submitted with different values. The
	// caller's value may then be that of another job.
	distinctive map[string]nameSet

	// These sets are for the messages. kept has the variables in which a retry differs from the caller, and renewed has the
	// credentials in which it differs from its job.
	kept, renewed nameSet
}

// restoreEnvironment sets the environments of the new jobs. jobs are the records that Refs select.
func (r *Retry) restoreEnvironment(ctx context.Context, jobs []wire.Job) error {
	if slices.Contains(r.PresentVariables, AllVariables) {
		return nil // the batch has the caller's environment
	}
	others, err := r.otherAttempts(ctx, jobs)
	if err != nil {
		return err
	}
	e := newRestorer(r.caller.Env, r.PresentVariables, slices.Concat(r.old, others))
	var reader waiter.VariableReader
	// The jobs of a sweep have the same environment, which is made once.
	var keys []string
	envs := map[string]map[string]string{}
	checked := map[string]bool{}
	for _, o := range r.old {
		key := fmt.Sprintf("%q %v", o.Request.Name, o.Environment)
		keys = append(keys, key)
		if envs[key] == nil {
			envs[key], err = e.restore(o, reader.Read(o))
			if err != nil {
				return err
			}
		}
		if needs := fmt.Sprint(o.Job.Needs); !checked[needs] && !e.given["PATH"] {
			checked[needs] = true
			if err := checkPrograms(o); err != nil {
				return err
			}
		}
	}
	common, own := splitCommon(envs)
	r.Env, r.ownEnv = dispatch.Convert[[]byte](common), map[string][]string{}
	for i, o := range r.old {
		r.ownEnv[o.Job.ID] = own[keys[i]]
	}
	if len(e.kept) > 0 {
		r.notef("a retry has its job's environment, which differs from yours in %s. --env NAME takes a variable from yours", e.kept)
	}
	if len(e.renewed) > 0 {
		r.notef("a retry gets your present %s", e.renewed)
	}
	return nil
}

// otherAttempts returns the orders of the jobs that count under the names of the old jobs, and are not retried now.
func (r *Retry) otherAttempts(ctx context.Context, jobs []wire.Job) (others []*waiter.Order, _ error) {
	names, seen := map[string]bool{}, map[string]bool{}
	for _, o := range r.old {
		seen[o.Job.ID] = true
		if o.Request.Name != "" {
			names[o.Request.Name] = true
		}
	}
	selection := r.caller.OwnJobs
	selection.Jobs = slices.DeleteFunc(slices.Sorted(maps.Keys(names)), func(name string) bool { return slices.Contains(r.Refs, name) })
	if len(selection.Jobs) > 0 {
		list, err := r.caller.Client.Jobs(ctx, wire.JobQuery{JobSelection: selection})
		if err != nil {
			return nil, err
		}
		jobs = slices.Concat(jobs, list.Jobs)
	}
	orders := r.caller.Orders()
	for i := range jobs {
		j := &jobs[i]
		if seen[j.ID] || !names[j.Name] || !j.Counts() {
			continue
		}
		seen[j.ID] = true
		if o := orders.Find(j); o != nil && !o.Withdrawn {
			others = append(others, o)
		}
	}
	return others, nil
}

// addRetry adds the order that replaces an old one, with its own variables and umask.
func (r *Retry) addRetry(o, old *waiter.Order) {
	own := r.ownEnv[old.Job.ID]
	r.add(o, string(o.Job.Log), slices.Concat(dispatch.Convert[string](r.Env), own))
	o.Job.Env = slices.Concat(dispatch.Convert[[]byte](own), o.Job.Env)
	o.Job.Umask = old.Job.Umask
	o.FirstEnvironment = &waiter.Environment{Secrets: old.FirstSecrets()}
}

// newRestorer returns a restorer for a caller's environment and --env. orders are the jobs to retry, and the others of their
// names. Jobs without a name count as having the same name.
func newRestorer(env, given []string, orders []*waiter.Order) *restorer {
	e := &restorer{present: waiter.ValuesOf(env), given: nameSet{}, distinctive: map[string]nameSet{}, kept: nameSet{}, renewed: nameSet{}}
	e.given.add(given...)
	reference := map[string]map[string]string{}
	for _, o := range orders {
		group, secrets := o.Request.Name, o.FirstSecrets()
		if e.distinctive[group] == nil {
			e.distinctive[group], reference[group] = nameSet{}, secrets
		}
		for _, name := range slices.Concat(slices.Collect(maps.Keys(secrets)), slices.Collect(maps.Keys(reference[group]))) {
			if secrets[name] != reference[group][name] {
				e.distinctive[group].add(name)
			}
		}
	}
	return e
}

// restore returns the variables of a job's retry, or an error if one of them cannot be restored. The error shows no value.
func (e *restorer) restore(o *waiter.Order, own *waiter.Variables) (map[string]string, error) {
	if own == nil {
		return nil, fmt.Errorf("nothing was submitted, because the variables of job %s are not kept. "+
			"Set them as they were, and retry with \"--env %s\", which takes your whole environment", o.Job.ID, AllVariables)
	}
	env := maps.Clone(own.Values)
	maps.DeleteFunc(env, func(name, _ string) bool { return e.given[name] })
	for name, value := range e.present {
		switch _, isSecret := own.Secrets[name]; {
		case e.given[name], own.MatchesSecret(name, value), isSecret && isOfCaller(name), waiter.IsOwnVariable(name):
			env[name] = value
		case own.Values[name] == "" && waiter.IsCredential(name, value) && !e.distinctive[o.Request.Name][name]:
			env[name] = value
			if !isOfCaller(name) {
				e.renewed.add(name)
			}
		}
	}
	unset, different := nameSet{}, nameSet{}
	for name := range own.Secrets {
		_, isRestored := env[name]
		switch _, isSet := e.present[name]; {
		case isRestored, e.given[name], isOfCaller(name):
		case isSet:
			different.add(name)
		default:
			unset.add(name)
		}
	}
	if len(unset)+len(different) > 0 {
		return nil, unrestorableError(o.Job.ID, unset, different)
	}
	e.kept.add(differingVariables(&waiter.Variables{Values: env}, e.present)...)
	return env, nil
}

// isOfCaller reports whether a variable describes the caller's login, and so need not be as it was.
func isOfCaller(name string) bool {
	return incidentalVariable.MatchString(name) || waiter.IsOwnVariable(name)
}

func unrestorableError(id string, unset, different nameSet) error {
	var clauses []string
	if len(unset) > 0 {
		clauses = append(clauses, fmt.Sprintf("lacks %s", unset))
	}
	if len(different) > 0 {
		clauses = append(clauses, fmt.Sprintf("has another value of %s", different))
	}
	maps.Copy(unset, different)
	return fmt.Errorf("nothing was submitted, because job %s had variables that may be secret and are not kept, and your environment %s. "+
		"Set them as they were; jobs with different values need a retry each, by ID. To take them as they are now, add \"--env %s\"",
		id, strings.Join(clauses, ", and "), strings.Join(slices.Sorted(maps.Keys(unset)), ","))
}

// splitCommon returns the sorted settings that all environments have, and the other settings of each.
func splitCommon(envs map[string]map[string]string) (common []string, own map[string][]string) {
	counts := map[string]int{}
	for _, env := range envs {
		for name, value := range env {
			counts[name+"="+value]++
		}
	}
	own = map[string][]string{}
	for key, env := range envs {
		for _, name := range slices.Sorted(maps.Keys(env)) {
			if setting := name + "=" + env[name]; counts[setting] < len(envs) {
				own[key] = append(own[key], setting)
			}
		}
	}
	maps.DeleteFunc(counts, func(_ string, n int) bool { return n < len(envs) })
	return slices.Sorted(maps.Keys(counts)), own
}

// checkPrograms returns an error if a job's program or Python environment has been removed, so that its retry would find
// another program of that name. The check of the machines reports a program that is missing altogether.
func checkPrograms(o *waiter.Order) error {
	needs := o.Job.Needs
	for i, p := range needs.Programs {
		if _, err := os.Stat(string(p.Path)); len(p.Path) == 0 || p.Copied || !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if _, err := needs.Find(string(p.Name)); err == nil || (i > 0 && isInSearchPath(&needs, p)) {
			return fmt.Errorf("nothing was submitted, because job %s used %s, which is gone, so its retry would run another program. "+
				"Restore it, or activate the environment to use, and add \"--env PATH\"", o.Job.ID, p.Path)
		}
	}
	return nil
}

// isInSearchPath reports whether a program was in one of the job's search directories.
func isInSearchPath(needs *order.Needs, p order.Program) bool {
	return slices.Contains(filepath.SplitList(string(needs.SearchPath)), filepath.Dir(string(p.Path)))
}
