package openstack

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
)

// reshapers are the users by which Nova calls Placement, as installation guides name
// them: username in the section [placement] of nova.conf.
var reshapers = []string{"nova", "placement"}

// Lacking is a user that has the role admin in a project, and not the role service.
type Lacking struct{ User, Project string }

// What becomes of that, and whom it is about where nobody could look.
const (
	reshapes = "nova-compute ends when it next has to reshape (403), since the rule placement:reshaper:reshape allows the role service only"
	// Reminder stands in for what Unserving would say.
	Reminder = "Nova's user (username in the section [placement] of nova.conf) needs the role service besides admin: without it " +
		reshapes + ". To give it: openstack role add --project service --user nova service"
)

// Found says what is wrong.
func (l Lacking) Found() string {
	return fmt.Sprintf("%s has the role admin in the project %s, and not the role service: %s", l.User, l.Project, reshapes)
}

// Command mends it.
func (l Lacking) Command() string {
	return fmt.Sprintf("openstack role add --project %s --user %s service", l.Project, l.User)
}

// Unserving returns Nova's users that may not reshape, since they have the role admin
// alone. It takes an administrator of Keystone: an *Error of status 403 says that this
// is none.
func (l *Login) Unserving(ctx context.Context, h *http.Client) ([]Lacking, error) {
	if _, err := l.Token(ctx, h); err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	admins, err := l.assignments(ctx, h, "admin")
	if err != nil {
		return nil, err
	}
	services, err := l.assignments(ctx, h, "service")
	if err != nil {
		return nil, err
	}
	var lacking []Lacking
	for _, a := range admins {
		if a.Scope.Project.ID != "" && slices.Contains(reshapers, a.User.Name) && !slices.Contains(services, a) {
			lacking = append(lacking, Lacking{a.User.Name, a.Scope.Project.Name})
		}
	}
	return lacking, nil
}

// assignments lists who has a role where, also by groups and by other roles.
func (l *Login) assignments(ctx context.Context, h *http.Client, role string) ([]assignment, error) {
	var roles rolesResponse
	if _, err := l.ask(ctx, h, http.MethodGet, "/roles?name="+url.QueryEscape(role), nil, &roles); err != nil {
		return nil, err
	}
	var all []assignment
	for _, r := range roles.Roles {
		var found assignmentsResponse
		if _, err := l.ask(ctx, h, http.MethodGet, "/role_assignments?effective&include_names&role.id="+url.QueryEscape(r.ID), nil, &found); err != nil {
			return nil, err
		}
		all = append(all, found.Assignments...)
	}
	return all, nil
}
