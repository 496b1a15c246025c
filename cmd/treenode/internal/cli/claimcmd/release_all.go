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
	result := releasedAll{User: cmp.Or(who.User, who.Login), DryRun: s.Cmd.Flag("dry-run").Value.String() == "true", Canceled: []string{}, Released: []string{}}
	for pass, found := 0, -1; err == nil && pass < maxReleasePasses && found < len(result.Canceled)+len(result.Released); pass++ {
		found = len(result.Canceled) + len(result.Released)
		err = result.cancelWaiting(ctx, s, who)
		if client.CodeOf(err) == wire.CodeForbidden && f.mine { // a member sees no queue, but can release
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
		text := canceled + " " + render.Count(int64(len(result.Canceled)), "waiting claim")
		if !f.waiting {
			text += " and " + released + " " + render.Count(int64(len(result.Released)), "claim")
		}
		render.Linef(out, "%s of %s", text, treeview.Printable(result.User))
		return nil
	}))
}

// owner returns whose claims to end. A user's name selects claims without a user too, by their login
// name, as in "treenode status". A caller with a user owns no such claims.
func (f personFlags) owner(ctx context.Context, s *session.Session) (client.OwnerFilter, error) {
	if !f.mine {
		return client.OwnerFilter{User: f.user, Login: f.user}, nil
	}
	me, err := s.WhoAmI(ctx)
	if err != nil || me.User != "" && (me.Method != "noauth2" || me.User != "admin") { // without authentication, everybody is admin
		return client.OwnerFilter{User: me.User}, err
	}
	if details := cmdutil.LoginDetails(); details != nil && details.Login != "" {
		return client.OwnerFilter{Login: details.Login}, nil
	}
	return client.OwnerFilter{}, cmdutil.Usagef("cannot tell who you are; use --user")
}

func (r *releasedAll) cancelWaiting(ctx context.Context, s *session.Session, who client.OwnerFilter) error {
	queue, err := s.Queue(ctx, who)
	for err == nil && queue.Incomplete {
		time.Sleep(time.Second / 2)
		queue, err = s.Queue(ctx, who)
	}
	if err != nil {
		return err
	}
	canceled := make([]bool, len(queue.Claims))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelCancels)
	for i := range slices.Backward(queue.Claims) { // the last first, so that none moves up
		group.Go(func() (err error) {
			if !r.DryRun {
				_, err = s.CancelWaiting(ctx, queue.Claims[i].ID)
			}
			if canceled[i] = err == nil; client.CodeOf(err) == wire.CodeConsumerNotFound { // it was served meanwhile
				return nil
			}
			return err
		})
	}
	err = group.Wait()
	for i := range queue.Claims {
		if canceled[i] {
			r.Canceled = append(r.Canceled, queue.Claims[i].ID)
		}
	}
	return err
}

func (r *releasedAll) releaseClaims(ctx context.Context, s *session.Session, who client.OwnerFilter) error {
	consumers, err := claimsOf(ctx, s, who)
	if err != nil {
		return err
	}
	consumers = slices.DeleteFunc(consumers, func(id string) bool { return slices.Contains(r.Released, id) })
	for batch := range slices.Chunk(consumers, releaseBatch) {
		if err := r.release(ctx, s, batch); err != nil {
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

// claimsOf returns the consumers of a person's claims that end by themselves, and of their jobs whose lease
// has run out.
func claimsOf(ctx context.Context, s *session.Session, who client.OwnerFilter) (consumers []string, _ error) {
	query := client.HoldQuery{User: who.User}
	if who.Login != "" {
		query.User = ""
	}
	for h, err := range s.Holds(ctx, query) {
		if err != nil {
			return nil, err
		}
		if h.Details.Person(h.User) == cmp.Or(who.User, who.Login) {
			consumers = append(consumers, h.Consumer)
		}
	}
	unclaimed, err := s.ListUnclaimed(ctx, "")
	if code := client.CodeOf(err); err != nil && code != wire.CodeNotFound && code != wire.CodeForbidden { // an old node, or a caller who sees no such jobs
		return nil, err
	}
	for _, u := range unclaimed {
		if id := u.Holder.Consumer; id != "" && u.Holder.User == cmp.Or(who.User, who.Login) && !slices.Contains(consumers, id) {
			consumers = append(consumers, id)
		}
	}
	return consumers, nil
}
