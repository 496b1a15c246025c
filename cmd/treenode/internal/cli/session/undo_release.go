package session

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/transport/wire"
)

// undoReleases returns the command that restores the claims of several released consumers, each for
// the time it had left. It returns "" for any other change.
func undoReleases(changes []wire.Change, now time.Time) string {
	var order []string
	byConsumer := map[string][]wire.Change{} // by consumer
	previous, names := map[string]*wire.ConsumerClaim{}, map[string]string{}
	for i := range changes {
		c := &changes[i]
		ofClaim := c.Kind == "allocation" || c.Kind == "consumer"
		if !ofClaim || c.After != "" {
			return ""
		}
		byConsumer[c.Consumer] = append(byConsumer[c.Consumer], *c)
		claim := previous[c.Consumer]
		if claim == nil {
			claim = &wire.ConsumerClaim{UUID: c.Consumer}
			previous[c.Consumer] = claim
			order = append(order, c.Consumer)
		}
		switch {
		case c.Kind == "allocation":
			amount, err := strconv.ParseInt(c.Before, 10, 64)
			if err != nil {
				return ""
			}
			claim.Allocations = append(claim.Allocations, wire.Allocation{Provider: c.Provider, Resources: map[string]int64{c.Class: amount}})
		case c.Field == "project":
			claim.Project = c.Before
		case c.Field == "user":
			claim.User = c.Before
		case c.Field == "type":
			claim.Type = c.Before
		case c.Field == "login": // the job, if there was one, has stopped
			claim.Details = &wire.ConsumerDetails{Login: c.Before}
		case c.Field == "name":
			names[c.Consumer] = c.Before
		}
	}
	if len(order) < 2 {
		return ""
	}
	txn := wire.Txn{Ops: []wire.Op{{Claim: &wire.Claim{}}}}
	for _, id := range order {
		remaining := remainingDuration(byConsumer[id], now)
		if remaining < 0 {
			continue // expired, or a job
		}
		txn.Ops[0].Claim.Consumers = append(txn.Ops[0].Claim.Consumers, *mergeAllocations(previous[id]))
		if remaining > 0 {
			txn.Ops = append(txn.Ops, wire.Op{Hold: &wire.HoldConsumer{Consumer: id, ForSeconds: int64(remaining.Round(time.Second) / time.Second)}})
		}
		if names[id] != "" {
			txn.Ops = append(txn.Ops, wire.Op{NameConsumer: &wire.NameConsumer{Consumer: id, Name: names[id]}})
		}
	}
	if len(txn.Ops[0].Claim.Consumers) == 0 {
		return ""
	}
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(txn); err != nil {
		return ""
	}
	return "printf %s " + render.ShellQuote(string(bytes.TrimSpace(b.Bytes()))) + " | treenode txn -f -"
}

// withPermittedOwners returns the changes of claims with owners that the caller may give them again. Only
// operators choose an owner, so the claims of others come back in their present project. It returns false
// if such a caller has released a colleague's claim.
func (s *Session) withPermittedOwners(ctx context.Context, changes []wire.Change) ([]wire.Change, bool) {
	removes := func(c wire.Change, field string) bool {
		return c.Kind == "consumer" && c.Field == field && c.Before != "" && c.After == ""
	}
	if !slices.ContainsFunc(changes, func(c wire.Change) bool { return removes(c, "project") }) {
		return changes, true
	}
	me, err := s.WhoAmI(ctx)
	if err != nil || me.Project == "" || slices.Contains(me.Roles, "admin") || slices.Contains(me.Roles, "service") {
		return changes, true
	}
	if slices.ContainsFunc(changes, func(c wire.Change) bool { return removes(c, "user") && c.Before != me.User }) {
		return nil, false
	}
	return slices.DeleteFunc(slices.Clone(changes), func(c wire.Change) bool { return removes(c, "project") && c.Before != me.Project }), true
}

// mergeAllocations combines the claim's allocations so that each provider appears once.
func mergeAllocations(claim *wire.ConsumerClaim) *wire.ConsumerClaim {
	indexOf, all := map[string]int{}, []wire.Allocation{}
	for _, a := range claim.Allocations {
		i, known := indexOf[a.Provider]
		if !known {
			indexOf[a.Provider] = len(all)
			all = append(all, a)
			continue
		}
		for class, amount := range a.Resources {
			all[i].Resources[class] = amount
		}
	}
	claim.Allocations = all
	return claim
}

// remainingDuration returns the duration for re-creating a released claim: the time it had left, or 0 if
// it had no end. The result is negative if the claim has expired, or if it had a lease: only its holder
// can make that again.
func remainingDuration(changes []wire.Change, now time.Time) time.Duration {
	if slices.ContainsFunc(changes, func(c wire.Change) bool { return c.Field == "lease_seconds" && c.Before != "" }) {
		return -1
	}
	for i := range changes {
		switch c := &changes[i]; {
		case c.Kind != "consumer" || c.Before == "":
		case c.Field == "until":
			until, err := time.Parse(time.RFC3339, c.Before)
			if left := until.Sub(now); err == nil && left >= time.Second {
				return left
			}
			return -1
		}
	}
	return 0
}
