package auth

import (
	"net/http"
	"slices"
	"testing"
	"time"
)

func TestOnlyAnAgentIsRestrictedToAHost(t *testing.T) {
	for _, c := range []struct {
		user  string
		roles []string
		want  string
	}{
		{"agent:gpu-1", []string{"agent"}, "gpu-1"},
		{"agent:gpu-1", []string{"agent", "admin"}, ""},
		{"agent:gpu-1", []string{"admin"}, ""},
		{"agent:gpu-1", nil, ""},
		{"gpu-1", []string{"agent"}, ""},
	} {
		if got := (Identity{User: c.user, Roles: c.roles}).Host(); got != c.want {
			t.Errorf("user %s with the roles %q: got the host %q, want %q", c.user, c.roles, got, c.want)
		}
	}
}

// The user's identity comes from a cache, so one service's attributes must not reach another's request.
func TestServiceAttributesStayWithTheirRequest(t *testing.T) {
	cached := Identity{User: "ann", Attributes: slices.Grow([]string{"user_domain_id=users"}, 16)}
	nova := Identity{User: "nova", Project: "compute", Roles: []string{"reader", "service"}}
	got := cached.ForwardedBy(nova.With(UserDomain, "services").With(ProjectDomain, "projects"))
	cached.ForwardedBy(Identity{User: "other", Roles: []string{"admin"}})
	want := []string{
		"user_domain_id=users", "service_user_id=nova", "service_user_domain_id=services", "service_project_id=compute",
		"service_project_domain_id=projects", "service_roles=reader", "service_roles=service",
	}
	if !slices.Equal(got.Attributes, want) {
		t.Errorf("got the attributes %q, want %q", got.Attributes, want)
	}
	for pair, want := range map[[2]string]bool{{ServiceRoles, "service"}: true, {ServiceRoles, "nova"}: false, {UserDomain, "services"}: false} {
		if has := got.HasAttribute(pair[0], pair[1]); has != want {
			t.Errorf("HasAttribute(%q) = %t, want %t", pair, has, want)
		}
	}
}

// Whoever has a revoked token must not be able to use up the budget with which its user renews their jobs.
func TestEachPrincipalHasItsOwnBudget(t *testing.T) {
	b, err := newBudget(1, 1)
	if err != nil {
		t.Fatal(err)
	}
	now := time.Unix(1, 0)
	for _, id := range []Identity{
		{User: "ann"}, {User: "bob"}, {User: "ann", Project: "p"}, {User: "ann", Domain: "p"}, {User: "annp"},
		{User: "ann", System: true}, {User: "ann", Revoked: now},
	} {
		if first, second := b.take(id, now), b.take(id, now); first != nil || second == nil {
			t.Errorf("%+v: got %v and then %v, want only the second request to get status %d", id, first, second, http.StatusTooManyRequests)
		}
	}
}
