package claimcmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/quantity"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// NewLimit returns the "limit" command.
func NewLimit() *cobra.Command {
	return session.AddFlags(cmdutil.Group(&cobra.Command{
		Use:   "limit",
		Short: "Limit how much a project or a user may hold",
		Long: "Limit how much of a class a project or a user may hold, and how long a user's claims may last. Claims beyond\n" +
			"a limit are rejected. Claims through the Placement API count, but are never rejected.",
		Example: "  treenode limit set ml PGPU=10\n  treenode limit set --user ann PGPU=4\n  treenode limit list",
	}, limitSet(), limitList(), limitRemove()))
}

// limitOwner is the project or the user whose limits a command changes.
type limitOwner struct {
	project, user string
	everyUser     bool
}

func (o *limitOwner) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.user, "user", "", "in place of PROJECT: the limits of this user, across all projects")
	cmd.Flags().BoolVar(&o.everyUser, "every-user", false, "in place of PROJECT: the default for each user without a limit of their own")
	cmdutil.IgnoreEnvironment(cmd, "user", "every-user")
}

// amountPattern matches CLASS=AMOUNT, which takes the place of a project that is missing.
var amountPattern = lazyregexp.New(`^\w+=\d`)

// parse takes the project from args unless a flag names a user, and returns the other arguments.
func (o *limitOwner) parse(ctx context.Context, s *session.Session, args []string) ([]string, error) {
	switch forUser := s.Cmd.Flags().Changed("user"); {
	case forUser && o.everyUser:
		return nil, cmdutil.Usagef("use only one of --user and --every-user")
	case forUser:
		o.user = s.Terms.Resolve(ctx, "user", []string{o.user})[0]
	case o.everyUser:
		o.user = wire.EveryUser
	case len(args) < 2 || amountPattern.MatchString(args[0]):
		return nil, cmdutil.Usagef("say whom the limit is for: give a PROJECT before the classes, or use --user NAME or --every-user")
	default:
		o.project, args = s.Terms.Resolve(ctx, "project", args[:1])[0], args[1:]
	}
	return args, nil
}

// class returns the resource class that a word means, wire.DurationClass or wire.IdleClass.
func (o *limitOwner) class(ctx context.Context, s *session.Session, word string) (string, error) {
	lower := strings.ToLower(word)
	switch {
	case !render.IsTimeLimit(lower):
		return s.Terms.Resolve(ctx, "class", []string{strings.ToUpper(word)})[0], nil
	case o.user != "":
		return lower, nil
	}
	if class := s.Terms.Resolve(ctx, "class", []string{word})[0]; class != word {
		return class, nil // a class such as CUSTOM_DURATION exists, and takes precedence
	}
	return "", cmdutil.Usagef("the %s limit applies only to users: use --user NAME or --every-user instead of the project", lower)
}

// op returns the operation that sets a limit, or removes it if limit is nil.
func (o *limitOwner) op(class string, limit *int64) wire.Op {
	if o.user != "" {
		return wire.Op{SetUserLimit: &wire.SetUserLimit{User: o.user, ResourceClass: class, Limit: limit}}
	}
	return wire.Op{SetLimit: &wire.SetLimit{Project: o.project, ResourceClass: class, Limit: limit}}
}

func limitSet() *cobra.Command {
	var owner limitOwner
	cmd := &cobra.Command{
		Use:   "set [PROJECT] CLASS=AMOUNT[,CLASS=AMOUNT]...",
		Short: "Set limits of a project or a user, keeping the others",
		Long: "Set how much of these classes a project or a user may hold. Existing claims stay: a holder over the limit can\n" +
			"claim again once below it. Amounts may have a unit: MEMORY_MB=2TiB.\n\n" +
			"The command names the waiting jobs that it affects, also with --dry-run. A submitted job that no longer fits a\n" +
			"limit waits until the limit is raised. A waiting \"treenode run\" fails.\n\n" +
			"For users, duration=48h limits how long each expiring claim may last, counted from its start. It also\n" +
			"limits \"claim extend\". A job of \"treenode run\" is stopped when it has run for that long.\n\n" +
			"idle=2h stops a job or timed claim whose GPUs have all done no work for that long, if a waiting job would then\n" +
			"start sooner, and within an hour. Its owner first gets 15 minutes' notice. The owner's background jobs do not count.",
		Example: "  treenode limit set ml PGPU=10,MEMORY_MB=2TiB\n  treenode limit set --every-user PGPU=2,duration=48h,idle=2h\n  treenode limit set --user ann PGPU=4",
		Args:    cobra.MinimumNArgs(1),
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			args, err := owner.parse(ctx, s, args)
			if err != nil {
				return err
			}
			var ops []wire.Op
			for _, item := range quantity.Split(strings.Join(args, ",")) {
				word, text, ok := strings.Cut(item, "=")
				word, text = strings.TrimSpace(word), strings.TrimSpace(text)
				if !ok || word == "" {
					return cmdutil.Usagef("%q is not of the form CLASS=AMOUNT, such as PGPU=10", item)
				}
				class, err := owner.class(ctx, s, word)
				if err != nil {
					return err
				}
				amount, err := parseLimit(class, text)
				if err != nil {
					return err
				}
				ops = append(ops, owner.op(class, &amount))
			}
			warning := owner.warning(ctx, s)
			if err := changeLimits(ctx, s, ops); err != nil || warning == "" {
				return err
			}
			fmt.Fprintln(s.Cmd.ErrOrStderr(), warning)
			return nil
		}),
	}
	owner.addFlags(cmd)
	return session.AddMutationFlags(cmd)
}

// parseLimit parses an amount of a class, or a duration in seconds.
func parseLimit(class, text string) (int64, error) {
	if !render.IsTimeLimit(class) {
		amount, err := quantity.Parse(class, text, quantity.Down)
		if err != nil {
			return 0, cmdutil.AmountError(class, err)
		}
		return amount, nil
	}
	d, err := cmdutil.JobTime(text, true)
	if err != nil {
		return 0, cmdutil.Usagef("%s: %w", class, err)
	}
	if class == wire.IdleClass && (d < 15*time.Minute || d > wire.ForSecondsMax*time.Second) {
		return 0, cmdutil.Usagef("idle: %s must be from 15 minutes to 10 years", text)
	}
	if d < time.Second || d > wire.ForSecondsMax*time.Second {
		return 0, cmdutil.Usagef("duration: %s must be from 1 second to 10 years", text)
	}
	return int64(d / time.Second), nil
}

func limitRemove() *cobra.Command {
	var owner limitOwner
	cmd := &cobra.Command{
		Use:     "remove [PROJECT] CLASS...",
		Short:   "Remove limits of a project or a user",
		Long:    "Remove limits of a project or a user. The default for every user then applies to that user.",
		Example: "  treenode limit remove ml PGPU\n  treenode limit remove --user ann PGPU duration",
		Args:    cobra.MinimumNArgs(1),
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			args, err := owner.parse(ctx, s, args)
			if err != nil {
				return err
			}
			var ops []wire.Op
			for _, word := range args {
				class, err := owner.class(ctx, s, word)
				if err != nil {
					return err
				}
				ops = append(ops, owner.op(class, nil))
			}
			return changeLimits(ctx, s, ops)
		}),
	}
	owner.addFlags(cmd)
	return session.AddMutationFlags(cmd)
}

// changeLimits applies the operations atomically. A single one uses its own route, which does not need
// the right to make transactions.
func changeLimits(ctx context.Context, s *session.Session, ops []wire.Op) error {
	var result wire.Result
	var err error
	switch project, user := ops[0].SetLimit, ops[0].SetUserLimit; {
	case len(ops) > 1:
		s.GeneratedOps = true
		result, err = s.Client.Txn(ctx, wire.Txn{Ops: ops})
	case user != nil && user.Limit == nil:
		result, err = s.RemoveUserLimit(ctx, user.User, user.ResourceClass)
	case user != nil:
		result, err = s.SetUserLimit(ctx, user.User, user.ResourceClass, *user.Limit)
	case project.Limit == nil:
		result, err = s.RemoveLimit(ctx, project.Project, project.ResourceClass)
	default:
		result, err = s.SetLimit(ctx, project.Project, project.ResourceClass, *project.Limit)
	}
	if err := s.ShowResult(result, err); err != nil {
		return err
	}
	if s.Format == session.Formats[0] {
		if err := s.Show(nil, func(out io.Writer) error { return printAffected(out, &result) }); err != nil {
			return err
		}
	}
	for _, op := range ops {
		if l := op.SetUserLimit; l != nil && l.ResourceClass == wire.DurationClass {
			noteKeptEnds(ctx, s, l.User)
		}
	}
	return nil
}

// noteKeptEnds says which running jobs a change of a user's longest duration does not affect.
func noteKeptEnds(ctx context.Context, s *session.Session, user string) {
	ctx, cancel := context.WithTimeout(ctx, lookup.Timeout)
	defer cancel()
	query := client.HoldQuery{User: user}
	if user == wire.EveryUser {
		query.User = ""
	}
	var first wire.Hold
	var jobs int64
	for h, err := range s.Holds(ctx, query) {
		if err != nil || h.LeaseSeconds == 0 || h.Until == nil { // after an error, the note has what was read
			continue
		}
		jobs++
		if first.Until == nil || h.Until.Before(*first.Until) {
			first = h
		}
	}
	if jobs == 0 {
		return
	}
	fmt.Fprintf(s.Cmd.ErrOrStderr(), "note: this does not move the end of %s. The first, %s, will still be stopped %s. To move its end:\n  %s\n",
		phrase.Count(jobs, "running job"), treeview.Printable(first.Details.Label(first.Consumer, first.Name, first.User)),
		render.EndText(&wire.Consumer{Until: first.Until}, s.Now()), s.WithConnection("treenode claim extend "+first.Consumer+" --for DURATION"))
}

// auditSample is how many audit records a warning is based on.
const auditSample = 100

// warning returns a warning if the cluster has never seen the owner: as a stored user, in a claim, or in
// the audit of the responding node. Limits do not count, or a misspelled name would be known the second time.
func (o *limitOwner) warning(ctx context.Context, s *session.Session) string {
	if o.user == wire.EveryUser {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, lookup.Timeout)
	defer cancel()
	claims, err := s.ConsumersOfPage(ctx, client.ConsumerFilter{Project: o.project, User: o.user}, 1, "")
	if err != nil || len(claims.Consumers) > 0 {
		return ""
	}
	var records []wire.AuditRecord
	if o.user != "" {
		users, _ := s.Users(ctx) // if they cannot be read, the audit decides
		if slices.ContainsFunc(users, func(u client.User) bool { return u.Name == o.user }) {
			return ""
		}
		var page wire.Audit
		page, err = s.AuditPage(ctx, client.AuditFilter{User: o.user}, auditSample, "")
		records = page.Records
	} else {
		var page wire.History
		page, err = s.HistoryPage(ctx, "project:"+o.project, time.Time{}, auditSample, "")
		records = page.Records
	}
	seen := slices.ContainsFunc(records, func(r wire.AuditRecord) bool {
		return o.user != "" || slices.ContainsFunc(r.Changes, func(c wire.Change) bool { return c.Consumer != "" })
	})
	owner := fmt.Sprintf("project %q", o.project)
	if o.user != "" {
		owner = fmt.Sprintf("user %q", o.user)
	}
	switch {
	case client.IsRejected(err):
		return "warning: " + owner + " has no claims, and there is no audit log to show whether it ever had any; check the spelling"
	case err == nil && !seen:
		return "warning: the cluster has never seen a claim of " + owner + "; check the spelling"
	}
	return ""
}
