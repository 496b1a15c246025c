package claimcmd

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/transport/wire"
)

// This file finds the claims that --mine and --user select. They are those of "treenode status" with the
// same flag.

// A person has the claims with their user, and the claims without a user that have their login name.
type person struct {
	user, login string
	// project is the caller's, if the person is the caller.
	project string
	// filter selects the person on the server.
	filter client.OwnerFilter
}

// personClaims are the UUIDs of a person's consumers.
type personClaims struct {
	// byUser and byLogin end by themselves, or are jobs whose lease has run out.
	byUser, byLogin []string
	// elsewhere are like byUser, but in other projects than the caller's.
	elsewhere []string
	endless   []string
}

// addByUser adds a claim that names the person.
func (c *personClaims) addByUser(p person, consumer, project string) {
	if p.isElsewhere(project) {
		c.elsewhere = append(c.elsewhere, consumer)
	} else {
		c.byUser = append(c.byUser, consumer)
	}
}

// owner returns whose claims to end.
func (f personFlags) owner(ctx context.Context, s *session.Session) (person, error) {
	if !f.mine {
		return person{user: f.user, login: f.user, filter: client.OwnerFilter{User: f.user}}, nil
	}
	me, err := s.WhoAmI(ctx)
	if err != nil {
		return person{}, err
	}
	p := person{user: me.User, project: me.Project}
	if details := cmdutil.LoginDetails(); details != nil {
		p.login = details.Login
	}
	if me.Method == "noauth2" && me.User == "admin" { // without authentication, everybody is admin
		p.user = ""
	}
	if p.user == "" && p.login == "" {
		return person{}, cmdutil.Usagef("cannot tell who you are; use --user")
	}
	p.filter = client.OwnerFilter{Mine: p.user != "", Login: p.login}
	return p, nil
}

// disowns reports whether err, from ending a claim that does not name the caller, shows that the claim is
// not theirs. Only those who may change all claims can make one without a user, and others may share
// their login name.
func (p person) disowns(user string, err error) bool {
	return p.filter.Mine && user != p.user && client.CodeOf(err) == wire.CodeForbidden
}

// isElsewhere reports whether a project is not the caller's. Unless the caller is a stored user, a claim with
// their name in that project may be somebody else's.
func (p person) isElsewhere(project string) bool { return p.project != "" && project != p.project }

// claims returns the person's claims.
func (p person) claims(ctx context.Context, s *session.Session) (all personClaims, _ error) {
	for h, err := range s.Holds(ctx, client.HoldQuery{}) {
		if err != nil {
			return all, err
		}
		switch owner := h.Details.Person(h.User); {
		case p.user != "" && h.User == p.user:
			all.addByUser(p, h.Consumer, h.Project)
		case p.login != "" && owner != h.User && owner == p.login:
			all.byLogin = append(all.byLogin, h.Consumer)
		}
	}
	listed, err := p.listed(ctx, s)
	if err != nil {
		return all, err
	}
	for _, h := range listed {
		endless := h.Consumer != "" && h.Until == nil && h.LeaseSeconds == 0
		if endless && !slices.Contains(all.endless, h.Consumer) {
			all.endless = append(all.endless, h.Consumer)
		}
	}
	unclaimed, err := s.ListUnclaimed(ctx, "")
	if err != nil && !errors.Is(err, client.ErrForbidden) {
		return all, err
	}
	for _, u := range unclaimed {
		h := u.Holder
		// The holder does not tell a user from a login name, but the status selects by both.
		isListed := slices.ContainsFunc(listed, func(l wire.StatusHolder) bool { return l.PID == h.PID && l.Since.Equal(h.Since) })
		switch {
		case h.Consumer == "" || slices.Contains(all.byUser, h.Consumer) || slices.Contains(all.byLogin, h.Consumer) || slices.Contains(all.elsewhere, h.Consumer):
		case h.User == cmp.Or(p.user, p.login):
			all.addByUser(p, h.Consumer, h.Project)
		case isListed:
			all.byLogin = append(all.byLogin, h.Consumer)
		}
	}
	return all, nil
}

// listed returns the holders that "treenode status" lists for the person, if the caller may see it.
func (p person) listed(ctx context.Context, s *session.Session) (all []wire.StatusHolder, _ error) {
	status, err := s.Status(ctx, client.StatusFilter{OwnerFilter: p.filter, Limit: wire.MaxStatusHosts})
	if err != nil && !errors.Is(err, client.ErrForbidden) {
		return nil, err
	}
	for _, host := range status.Hosts {
		for _, g := range host.GPUs {
			if g.Holder != nil {
				all = append(all, *g.Holder)
			}
			if g.Unclaimed != nil {
				all = append(all, *g.Unclaimed...)
			}
		}
	}
	for _, pool := range status.Pools {
		for _, share := range pool.Shares {
			all = append(all, share.Holder)
		}
	}
	for _, u := range status.Unclaimed {
		all = append(all, u.Holder)
	}
	// It also lists the claims of others on whose GPUs the person has a process.
	return slices.DeleteFunc(all, func(h wire.StatusHolder) bool { return h.User != p.user && h.User != p.login }), nil
}
