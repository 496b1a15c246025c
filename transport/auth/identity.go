package auth

import (
	"slices"
	"strings"
	"time"
)

// Identity describes an authenticated caller.
type Identity struct {
	// User and Project are IDs, not names.
	User    string
	Project string
	Roles   []string
	// System is true for a system-scoped request, which applies to the whole deployment and has no
	// project.
	System bool
	// Domain is the domain ID of a domain-scoped request, which has no project either.
	Domain string
	// Attributes holds further "name=value" pairs that policy rules can test; see With. The slice is
	// never modified in place.
	Attributes []string
	// Method names the authentication method, for logs: noauth2, keystone, token, stored token or
	// certificate.
	Method string
	// Expires is when the caller's token expires; zero if it never does, or that is unknown.
	Expires time.Time
	// Token is the SHA-256 of a stored user's token, and zero for all others. It must not be shown.
	Token [32]byte
	// Revoked, if not zero, is when the caller's token was revoked. Such a caller can only renew,
	// resume and release their jobs from before that time.
	Revoked time.Time

	limiter *Limited // the one that has admitted the request, or nil
}

// Host returns the host that the caller's credential is restricted to, or "". That is HOST for the user
// "agent:HOST" whose only role is agent.
func (i Identity) Host() string {
	if host, ok := strings.CutPrefix(i.User, "agent:"); ok && len(i.Roles) == 1 && i.Roles[0] == "agent" {
		return host
	}
	return ""
}

// HasRole reports whether the identity has the role, ignoring case.
func (i Identity) HasRole(name string) bool {
	return slices.ContainsFunc(i.Roles, func(r string) bool { return strings.EqualFold(r, name) })
}

// Attribute names, as used in policy rules. An attribute is absent unless the credentials supply it.
const (
	// UserDomain and ProjectDomain are the ids of the domains that the user and the
	// project belong to.
	UserDomain    = "user_domain_id"
	ProjectDomain = "project_domain_id"
	// AdminProject is "False" if the project is known not to be the admin project.
	AdminProject = "is_admin_project"
	// The Service attributes describe the service that forwarded the request. ServiceRoles can have
	// several values.
	ServiceUser          = "service_user_id"
	ServiceUserDomain    = "service_user_domain_id"
	ServiceProject       = "service_project_id"
	ServiceProjectDomain = "service_project_domain_id"
	ServiceRoles         = "service_roles"
)

// With returns a copy of the identity with the attribute added. An empty value adds nothing.
func (i Identity) With(name, value string) Identity {
	if value != "" {
		i.Attributes = append(slices.Clip(i.Attributes), name+"="+value)
	}
	return i
}

// Attribute returns the first value of the named attribute, or "" if it is absent.
func (i Identity) Attribute(name string) string {
	for _, a := range i.Attributes {
		if key, value, _ := strings.Cut(a, "="); key == name {
			return value
		}
	}
	return ""
}

// HasAttribute reports whether the named attribute has the given value.
func (i Identity) HasAttribute(name, value string) bool {
	return slices.ContainsFunc(i.Attributes, func(a string) bool {
		key, v, _ := strings.Cut(a, "=")
		return key == name && v == value
	})
}

// ForwardedBy returns a copy of the identity with the attributes of the service that forwarded its request.
func (i Identity) ForwardedBy(service Identity) Identity {
	i = i.With(ServiceUser, service.User).With(ServiceUserDomain, service.Attribute(UserDomain)).
		With(ServiceProject, service.Project).With(ServiceProjectDomain, service.Attribute(ProjectDomain))
	for _, role := range service.Roles {
		i = i.With(ServiceRoles, role)
	}
	return i
}
