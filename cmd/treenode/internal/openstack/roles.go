package openstack

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
)

// novaUsers are the user names that installation guides give Nova for calling
// Placement (username in the [placement] section of nova.conf).
var novaUsers = []string{"nova", "placement"}

// MissingServiceRole is a user that has the admin role in a project but not the service role.
type MissingServiceRole struct{ User, Project string }

// Messages about the missing service role.
const (
	reshapeFailure = "nova-compute will get a 403 and exit the next time it reshapes its providers, because the rule placement:reshaper:reshape allows only the role service"
	// Reminder is the general warning to show if UsersWithoutServiceRole cannot check the roles.
	Reminder = "Nova's user (username in the section [placement] of nova.conf) needs the role service as well as admin: without it, " +
		reshapeFailure + ". To add the role: openstack role add --project service --user nova service"
)

// Found describes the problem.
func (l MissingServiceRole) Found() string {
	return fmt.Sprintf("%s has the role admin in the project %s, but not the role service: %s", l.User, l.Project, reshapeFailure)
}

// Command returns the command that fixes the problem.
func (l MissingServiceRole) Command() string {
	return fmt.Sprintf("openstack role add --project %s --user %s service", l.Project, l.User)
}

// UsersWithoutServiceRole returns Nova's users that cannot reshape because they have the admin
// role but not the service role. It requires a Keystone administrator, and
// otherwise returns an *Error with status 403.
func (l *Login) UsersWithoutServiceRole(ctx context.Context, h *http.Client) ([]MissingServiceRole, error) {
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
	var lacking []MissingServiceRole
	for _, a := range admins {
		if a.Scope.Project.ID != "" && slices.Contains(novaUsers, a.User.Name) && !slices.Contains(services, a) {
			lacking = append(lacking, MissingServiceRole{a.User.Name, a.Scope.Project.Name})
		}
	}
	return lacking, nil
}

// assignments lists the effective assignments of a role, including those through
// groups and implied roles.
func (l *Login) assignments(ctx context.Context, h *http.Client, role string) ([]assignment, error) {
	var roles rolesResponse
	if _, err := l.doJSON(ctx, h, http.MethodGet, "/roles?name="+url.QueryEscape(role), nil, &roles); err != nil {
		return nil, err
	}
	var all []assignment
	for _, r := range roles.Roles {
		var found assignmentsResponse
		if _, err := l.doJSON(ctx, h, http.MethodGet, "/role_assignments?effective&include_names&role.id="+url.QueryEscape(r.ID), nil, &found); err != nil {
			return nil, err
		}
		all = append(all, found.Assignments...)
	}
	return all, nil
}
