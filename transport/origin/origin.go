package origin

import (
	"net/http"
	"net/netip"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/transport/auth"
)

// Of is the origin of a request that the policy allows by an action, and that the API
// calls by an id of its own.
func Of(r *http.Request, id auth.Identity, action, request string) cluster.Origin {
	return cluster.Origin{
		User: id.User, Project: id.Project, Roles: id.Roles, System: id.System, Attributes: id.Attributes,
		Action: action, Request: request, Client: Client(r), GlobalRequest: GlobalRequest(r),
	}
}

// Client is the address that a request came from, without its port; empty where it came
// over something else than IP.
func Client(r *http.Request) string {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return ""
	}
	return from.Addr().Unmap().WithZone("").String()
}

// globalRequest is the form of an id that services of OpenStack take from each other;
// oslo.middleware passes over any other.
var globalRequest = lazyregexp.New(`^req-[a-f0-9]{8}(-[a-f0-9]{4}){3}-[a-f0-9]{12}$`)

// GlobalRequest is the id that a service of OpenStack gives all requests that one of its
// own leads to; empty where there is none.
func GlobalRequest(r *http.Request) string {
	if id := r.Header.Get("X-Openstack-Request-Id"); globalRequest.MatchString(id) {
		return id
	}
	return ""
}
