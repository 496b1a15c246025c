package auth

import (
	"slices"
	"strings"
	"time"
)

// Identity is who sends a request.
type Identity struct {
	// User and Project are ids.
	User    string
	Project string
	Roles   []string
	// System is set for a request in the scope of the whole deployment, which
	// has no project.
	System bool
	// Domain is the id of the domain in whose scope the request is; such a
	// request has no project either.
	Domain string
	// Attributes are what else a rule of the policy may ask about, as name=value;
	// see With. They are never changed, only replaced.
	Attributes []string
	// Method says how the identity was proved, for logs: noauth2, keystone,
	// token or certificate.
	Method string
	// Expires is when the caller's token expires; zero if it never does, or that is unknown.
	Expires time.Time
}

// HasRole reports whether the identity has the role, in any case.
func (i Identity) HasRole(name string) bool {
	return slices.ContainsFunc(i.Roles, func(r string) bool { return strings.EqualFold(r, name) })
}

// Names of attributes, as rules have them. One that nobody told of is missing.
const (
	// UserDomain and ProjectDomain are the ids of the domains that the user and the
	// project belong to.
	UserDomain    = "user_domain_id"
	ProjectDomain = "project_domain_id"
	// AdminProject is False for a project that is said not to be the administrator's.
	AdminProject = "is_admin_project"
	// The service is who passes the request on. It may have several roles.
	ServiceUser          = "service_user_id"
	ServiceUserDomain    = "service_user_domain_id"
	ServiceProject       = "service_project_id"
	ServiceProjectDomain = "service_project_domain_id"
	ServiceRoles         = "service_roles"
)

// With returns the identity with an attribute more, or as it is where the value is
// empty.
func (i Identity) With(name, value string) Identity {
	if value != "" {
		i.Attributes = append(slices.Clip(i.Attributes), name+"="+value)
	}
	return i
}

// Attribute returns the first value of an attribute, empty where it is missing.
func (i Identity) Attribute(name string) string {
	for _, a := range i.Attributes {
		if known, value, _ := strings.Cut(a, "="); known == name {
			return value
		}
	}
	return ""
}

// HasAttribute reports whether this is one of the attribute's values.
func (i Identity) HasAttribute(name, value string) bool {
	return slices.ContainsFunc(i.Attributes, func(a string) bool {
		known, has, _ := strings.Cut(a, "=")
		return known == name && has == value
	})
}

// By returns the identity with what rules may ask about the service that passes its
// request on.
func (i Identity) By(service Identity) Identity {
	i = i.With(ServiceUser, service.User).With(ServiceUserDomain, service.Attribute(UserDomain)).
		With(ServiceProject, service.Project).With(ServiceProjectDomain, service.Attribute(ProjectDomain))
	for _, role := range service.Roles {
		i = i.With(ServiceRoles, role)
	}
	return i
}
