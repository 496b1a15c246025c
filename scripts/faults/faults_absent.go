package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/stage"
	"github.com/treenode/treenode/transport/wire"
)

// changesWhileAbsent is the number of membership changes per injection.
const changesWhileAbsent = 3

// changeMembers removes and replaces random members while others are down. The cluster must reject
// exactly the changes that would leave no reachable majority, and must recover once the other nodes are
// back.
func changeMembers(ctx context.Context, r *run, record recordFunc) error {
	b := record(false, "members change while others are down:")
	for range changesWhileAbsent {
		what, err := r.changeMember(ctx)
		b.What += " " + what + ";"
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *run) changeMember(ctx context.Context) (what string, err error) {
	members := r.fleet.Members()
	down := r.pickNodes(members, 1+r.rng.IntN((len(members)-1)/2))
	gone := r.pickNodes(members, 1)[0]
	what = strings.Join(r.names(down), ", ") + " down, " + r.fleet.Name(gone) + " is removed"
	if err := r.fleet.Kill(down...); err != nil {
		return what, err
	}
	r.markInjected()
	if err := r.sleepBetween(ctx, 200*time.Millisecond, 3*time.Second); err != nil {
		return what, err
	}
	reachable := len(members) - len(down)
	if !slices.Contains(down, gone) {
		reachable--
	}
	left := len(members) - 1
	refused := false
	err = stage.Until(ctx, stage.WaitTimeout, func() error { // retry, because a response may be lost
		err := r.fleet.Client.RemoveMember(ctx, r.fleet.Name(gone))
		refused = client.CodeOf(err) == wire.CodeLastVoter
		if refused || client.CodeOf(err) == wire.CodeMemberNotFound {
			return nil
		}
		return err
	})
	switch {
	case refused && reachable > left/2:
		return what, &unhealthyError{fmt.Errorf("%s: rejected, although %d of the %d other nodes respond", what, reachable, left)}
	case err == nil && !refused && reachable <= left/2:
		return what, &unhealthyError{fmt.Errorf("%s: accepted, although only %d of the %d other nodes respond", what, reachable, left)}
	case refused:
		what += ", refused"
	case err != nil:
		return what, &unhealthyError{fmt.Errorf("%s: %w", what, err)}
	default:
		if err := r.replaceRemoved(ctx, gone); err != nil {
			return what, err
		}
		down = slices.DeleteFunc(down, func(n int) bool { return n == gone })
	}
	r.markHealed()
	if err := r.start(down...); err != nil {
		return what, err
	}
	if err := r.fleet.WaitHealthy(ctx, stage.WaitTimeout); err != nil {
		return what, &unhealthyError{fmt.Errorf("%s: %w", what, err)}
	}
	for _, node := range down { // it may have lost its vote to the new node
		if err := r.awaitVoter(ctx, node, ""); err != nil {
			return what, err
		}
	}
	return what, nil
}

// replaceRemoved adds a node in place of a removed one, while others may be down.
func (r *run) replaceRemoved(ctx context.Context, gone int) error {
	r.fleet.Member[gone] = false
	select {
	case <-r.fleet.Exited(gone):
	case <-time.After(leaveTimeout):
		return &unhealthyError{fmt.Errorf("%s was removed and still runs %v later", r.fleet.Name(gone), leaveTimeout)}
	case <-ctx.Done():
		return ctx.Err()
	}
	fresh := slices.IndexFunc(r.fleet.Member, func(member bool) bool { return !member })
	for i, member := range r.fleet.Member {
		if !member && i != gone { // prefer a node with a different name
			fresh = i
		}
	}
	return r.rejoin(ctx, fresh, "")
}
