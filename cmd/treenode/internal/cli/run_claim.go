package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/machine"
	"github.com/treenode/treenode/transport/wire"
)

// Variables of the command's environment.
const (
	providersVariable = envPrefix + "PROVIDERS"
	consumerVariable  = envPrefix + "CONSUMER"
	fenceVariable     = envPrefix + "FENCE"
)

// ofRun reports whether a variable was set by "treenode run", and says what a command has: it is
// no setting for the commands that it runs.
func ofRun(variable string) bool {
	return variable == consumerVariable && os.Getenv(fenceVariable) != ""
}

// claimOfRun is what the flags ask for, on this machine unless they say otherwise.
func (s *session) claimOfRun(o *claimFlags) (wire.FindClaim, error) {
	var claim wire.FindClaim
	if o.found.find == "" && len(o.found.groups) == 0 {
		return claim, usage("what the command needs is missing: --find CLASS=AMOUNT")
	}
	if o.found.count != 1 || o.found.spread != "" || o.found.together != "" {
		return claim, usage("a command has one claim: --count, --spread and --together are for several")
	}
	if o.anywhere && o.found.below != "" {
		return claim, usage("--anywhere and --below: give one of them")
	}
	if o.found.below == "" && !o.anywhere {
		own, err := machine.Dir(o.dir).Host()
		if err != nil {
			return claim, err
		}
		if own == "" {
			return claim, usage("nothing says which provider this machine is: %s has no file \"host\". Start \"treenode agent\" on it, name the provider with --below, or claim --anywhere", o.dir)
		}
		o.found.below = own
	}
	var amounts []string
	if o.found.find != "" {
		amounts = []string{o.found.find}
	}
	asked, err := o.found.question(amounts)
	if err != nil {
		return claim, err
	}
	asked.Prefer = o.found.prefer
	return wire.FindClaim{Question: asked, Name: o.name, Project: o.owner.Project, User: o.owner.User, Type: o.owner.Type}, nil
}

// hold waits for room and claims it.
func (s *session) hold(ctx context.Context, o claimFlags, claim wire.FindClaim) (*client.Held, error) {
	if err := s.spell(ctx, &claim); err != nil {
		return nil, err
	}
	said := ""
	held, err := s.Hold(ctx, claim, client.HoldOptions{Lease: o.lease, Wait: o.wait, Waiting: func(w wire.Waiting) {
		if text := waitingText(w); text != said {
			said = text
			s.say("%s", text)
		}
	}})
	var refused *client.Error
	if !errors.As(err, &refused) {
		return held, err
	}
	if refused.Code != wire.CodeNothingFits && refused.Code != wire.CodeLimitExceeded {
		return nil, s.explain(err)
	}
	if refused.Explanation != nil && s.format == "table" {
		if err := printExplanation(s.cmd.ErrOrStderr(), *refused.Explanation, placeOf(claim.Question)); err != nil {
			return nil, err
		}
	}
	return nil, &codeError{exitNoRoom, s.explain(err)}
}

// prepare makes the command's environment, and takes the locks of its devices.
func (s *session) prepare(ctx context.Context, o claimFlags, held *client.Held) ([]string, *machine.Locks, error) {
	got, none := held.Chosen(), &machine.Locks{}
	names := make([]string, len(got.Allocations))
	for i, a := range got.Allocations {
		names[i] = a.Name
	}
	environment := append(os.Environ(), providersVariable+"="+strings.Join(names, ","), consumerVariable+"="+got.Consumer,
		fmt.Sprintf("%s=%d", fenceVariable, got.Fence))
	if o.anywhere {
		s.say("got %s", strings.Join(names, " "))
		return environment, none, nil
	}
	claimed, elsewhere, err := s.claimedHere(ctx, o.found.below, got)
	if err != nil {
		return nil, nil, err
	}
	if environment, err = machine.GPUs(claimed, environment); err != nil {
		return nil, nil, fmt.Errorf("the command could not tell its GPUs from others: %w. With --anywhere it sees all of them", err)
	}
	var devices []string
	for _, c := range claimed {
		if c.Lockable() {
			devices = append(devices, c.UUID)
		}
	}
	locks, err := machine.Dir(o.dir).Locks(devices)
	if errors.Is(err, machine.ErrNoLocks) {
		s.say("got %s", strings.Join(names, " "))
		return environment, none, nil
	} else if err != nil {
		return nil, nil, err
	}
	// With the locks, this machine's kernel keeps two holders of a device apart. What is not of
	// this machine can be used elsewhere.
	held.SetFenced(!elsewhere)
	if err := locks.Take(ctx, func(holders string) {
		s.say("got %s, and wait for %s to end", strings.Join(names, " "), holders)
	}); err != nil {
		locks.Close()
		return nil, nil, err
	}
	s.say("got %s", strings.Join(names, " "))
	return environment, locks, nil
}

// claimedHere is what was claimed of this machine. Elsewhere tells that there is more.
func (s *session) claimedHere(ctx context.Context, host string, got wire.Chosen) (claimed []machine.Claimed, elsewhere bool, err error) {
	_, providers, err := s.HoldOf(ctx, got.Consumer, host)
	if err != nil {
		return nil, false, s.explain(err)
	}
	here := map[string]wire.Provider{}
	for _, p := range providers {
		here[p.UUID] = p
	}
	for _, a := range got.Allocations {
		if p, is := here[a.Provider]; is {
			claimed = append(claimed, machine.Claimed{Provider: p, Amounts: a.Resources})
		} else {
			elsewhere = true
		}
	}
	return claimed, elsewhere, nil
}
