package claimcmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// parallelCancels is how many waiting claims are canceled at once.
	parallelCancels = 32
	// releaseBatch is how many claims one transaction releases.
	releaseBatch = 500
	// maxReleasePasses limits how often releaseAll starts over. A claim that is being served is neither in
	// the queue nor in the store for a moment, so one pass can miss it.
	maxReleasePasses = 5
	// maxKeptShown limits the UUIDs in the command that releases the kept claims.
	maxKeptShown = 20
)

// personFlags select all claims of one person for "claim release".
type personFlags struct {
	mine, waiting bool
	user          string
}

// releasedAll is the result of releaseAll.
type releasedAll struct {
	User   string `json:"user"`
	DryRun bool   `json:"dry_run,omitempty"`
	// Canceled has the IDs of waiting claims, and Released the UUIDs of consumers.
	Canceled []string `json:"canceled"`
	Released []string `json:"released"`
	// Kept has the UUIDs of the person's claims that have no end.
	Kept []string `json:"kept,omitempty"`

	// refused says why a claim in another project could not be ended. It does not keep the others from ending.
	refused error
}

func (f personFlags) given() bool { return f.mine || f.user != "" }

func (f personFlags) check(s *session.Session, args []string) error {
	switch {
	case f.mine && f.user != "":
		return cmdutil.Usagef("use only one of --mine and --user")
	case f.given() && len(args) > 0:
		return cmdutil.Usagef("either name the claims to release, or use --mine or --user, not both")
	case f.given() && s.Cmd.Flags().Changed("request-id"):
		return cmdutil.Usagef("--request-id cannot be combined with --mine or --user; if the command fails, it is safe to run it again")
	case !f.given() && f.waiting:
		return cmdutil.Usagef("--waiting needs --mine or --user")
	case !f.given() && len(args) == 0:
		return cmdutil.Usagef("name the claims to release, or use --mine")
	}
	return nil
}

// releaseAll cancels a person's waiting claims and, unless only those are wanted, releases the claims that
// end by themselves. It cancels first, so that nothing of theirs starts on what is released.
func releaseAll(ctx context.Context, s *session.Session, f personFlags) error {
	who, err := f.owner(ctx, s)
	if err != nil {
		return err
	}
	result := releasedAll{User: cmp.Or(who.user, who.login), DryRun: s.Cmd.Flag("dry-run").Value.String() == "true", Canceled: []string{}, Released: []string{}}
	for pass, found := 0, -1; err == nil && pass < maxReleasePasses && found < len(result.Canceled)+len(result.Released); pass++ {
		found = len(result.Canceled) + len(result.Released)
		err = result.cancelWaiting(ctx, s, who)
		if err == nil && pass == 0 && !result.DryRun {
			err = result.cancelAbsent(ctx, s, who)
		}
		if err == nil && pass == 0 {
			err = result.cancelRecords(ctx, s, who)
		}
		if client.CodeOf(err) == wire.CodeForbidden && f.mine { // a member sees no queue, but can release
			who.login = "" // they may change the claims of their project, but own only those with their name
			s.PartialResult = "Your role cannot cancel waiting claims. If you have any, stop the commands that are waiting for them."
		} else if err != nil {
			break
		}
		if !f.waiting {
			err = cmp.Or(result.releaseClaims(ctx, s, who), err)
		}
		if result.DryRun {
			break
		}
	}
	if err == nil && !f.waiting && who.user != "" {
		err = result.addKept(ctx, s, who)
	}
	err = cmp.Or(err, result.refused)
	// The usual hints assume a single request: they say that nothing was changed, or add --request-id.
	if !result.DryRun && (errors.Is(err, client.ErrNotApplied) || errors.Is(err, client.ErrOutcomeUnknown)) {
		s.PartialResult = "Some claims may remain. Run the command again:\n  " + s.CommandLine()
	}
	if err != nil && len(result.Canceled)+len(result.Released) == 0 {
		return err
	}
	return cmp.Or(err, s.Show(result, func(out io.Writer) error {
		canceled, released := "canceled", "released"
		if result.DryRun {
			canceled, released = "would cancel", "release"
		}
		text := canceled + " " + phrase.Count(len(result.Canceled), "waiting claim")
		if !f.waiting {
			text += " and " + released + " " + phrase.Count(len(result.Released), "claim")
		}
		render.Linef(out, "%s of %s", text, treeview.Printable(result.User))
		if len(result.Kept) > maxKeptShown {
			render.Linef(out, "kept %s without an end. To release those too:\n  %s -o json | jq -r '.kept[]' | xargs -n %d %s",
				phrase.Count(len(result.Kept), "claim"), s.CommandLine(), releaseBatch, s.WithConnection("treenode claim release"))
		} else if len(result.Kept) > 0 {
			render.Linef(out, "kept %s without an end. To release that too:\n  %s",
				phrase.Count(len(result.Kept), "claim"), s.WithConnection(phrase.ShellCommand("treenode claim release", result.Kept)))
		}
		return nil
	}))
}

// addKept completes r.Kept, which so far has only the claims that "treenode status" lists.
func (r *releasedAll) addKept(ctx context.Context, s *session.Session, who person) error {
	for c, err := range s.ConsumersOf(ctx, client.ConsumerFilter{User: who.user}) {
		if errors.Is(err, client.ErrForbidden) {
			break
		}
		if err != nil {
			return err
		}
		if c.Until == nil && c.LeaseSeconds == 0 {
			r.Kept = append(r.Kept, c.UUID)
		}
	}
	slices.Sort(r.Kept)
	r.Kept = slices.Compact(r.Kept)
	return nil
}

func (r *releasedAll) cancelWaiting(ctx context.Context, s *session.Session, who person) error {
	queue, err := s.Queue(ctx, who.filter)
	for err == nil && queue.Incomplete {
		time.Sleep(time.Second / 2)
		queue, err = s.Queue(ctx, who.filter)
	}
	if err != nil {
		return err
	}
	canceled := make([]bool, len(queue.Claims))
	refused := make([]error, len(queue.Claims))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelCancels)
	for i := range slices.Backward(queue.Claims) { // the last first, so that none moves up
		group.Go(func() (err error) {
			if !r.DryRun {
				_, err = s.CancelWaiting(ctx, queue.Claims[i].ID)
			}
			canceled[i] = err == nil
			served := client.CodeOf(err) == wire.CodeConsumerNotFound
			if served || who.disowns(queue.Claims[i].User, err) {
				return nil
			}
			if client.CodeOf(err) == wire.CodeForbidden && who.isElsewhere(queue.Claims[i].Project) {
				refused[i] = err
				return nil
			}
			return err
		})
	}
	err = group.Wait()
	r.refused = cmp.Or(refused...)
	for i := range queue.Claims {
		if canceled[i] {
			r.Canceled = append(r.Canceled, queue.Claims[i].ID)
		}
	}
	return err
}

// cancelAbsent cancels the waiting claims that the queue does not list, because their clients are not connected.
func (r *releasedAll) cancelAbsent(ctx context.Context, s *session.Session, who person) error {
	returned, err := s.Client.CancelAllWaiting(ctx, who.filter)
	for i := range returned {
		r.Canceled = append(r.Canceled, returned[i].ID)
	}
	if errors.Is(err, client.ErrForbidden) {
		return nil
	}
	return err
}

// cancelRecords cancels the submitted jobs that still count as waiting, as after a reboot of their machine.
func (r *releasedAll) cancelRecords(ctx context.Context, s *session.Session, who person) error {
	selection := wire.JobSelection{User: who.filter.User, Mine: who.filter.Mine, Login: who.filter.Login, States: []string{wire.JobWaiting}}
	var jobs wire.CanceledJobs
	var err error
	if r.DryRun {
		var list wire.JobList
		list, err = s.Jobs(ctx, wire.JobQuery{JobSelection: selection})
		for i := range list.Jobs {
			jobs.Waiting = append(jobs.Waiting, list.Jobs[i].ID)
		}
	} else {
		jobs, err = s.CancelJobsWith(ctx, wire.CancelRequest{JobSelection: selection})
	}
	for _, id := range jobs.Waiting {
		if !slices.Contains(r.Canceled, id) {
			r.Canceled = append(r.Canceled, id)
		}
	}
	if errors.Is(err, client.ErrForbidden) {
		return nil
	}
	return err
}

func (r *releasedAll) releaseClaims(ctx context.Context, s *session.Session, who person) error {
	claims, err := who.claims(ctx, s)
	if err != nil {
		return err
	}
	r.Kept = claims.endless
	released := func(id string) bool { return slices.Contains(r.Released, id) }
	for batch := range slices.Chunk(slices.DeleteFunc(claims.byUser, released), releaseBatch) {
		if err := r.release(ctx, s, batch); err != nil {
			return err
		}
	}
	for batch := range slices.Chunk(slices.DeleteFunc(claims.byLogin, released), releaseBatch) {
		if err := r.release(ctx, s, batch); err != nil && !who.disowns("", err) {
			return err
		}
	}
	for batch := range slices.Chunk(slices.DeleteFunc(claims.elsewhere, released), releaseBatch) {
		if err := r.release(ctx, s, batch); client.CodeOf(err) == wire.CodeForbidden {
			r.refused = err
		} else if err != nil {
			return err
		}
	}
	return nil
}

// release releases consumers, except those that have ended meanwhile.
func (r *releasedAll) release(ctx context.Context, s *session.Session, consumers []string) error {
	_, err := s.Release(ctx, consumers...)
	switch {
	case err == nil:
		r.Released = append(r.Released, consumers...)
	case client.CodeOf(err) != wire.CodeConsumerNotFound:
		return err
	case len(consumers) > 1:
		half := len(consumers) / 2
		return cmp.Or(r.release(ctx, s, consumers[:half]), r.release(ctx, s, consumers[half:]))
	}
	return nil
}
