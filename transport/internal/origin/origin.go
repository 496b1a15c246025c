package origin

import (
	"net/http"
	"net/netip"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/transport/auth"
)

// Of returns the origin of a request, given the caller's identity, the policy
// action that allowed the request, and the ID that the API assigned to it.
func Of(r *http.Request, id auth.Identity, action, requestID string) cluster.Origin {
	return cluster.Origin{
		User: id.User, Project: id.Project, Roles: id.Roles, System: id.System, Attributes: id.Attributes, Token: id.Token,
		Action: action, Request: requestID, Client: Client(r), GlobalRequest: GlobalRequest(r),
	}
}

// Client returns the request's remote address without the port, or "" if it is not
// an IP address.
func Client(r *http.Request) string {
	addr, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return ""
	}
	return addr.Addr().Unmap().WithZone("").String()
}

// globalRequestPattern matches the request IDs that OpenStack services accept from
// each other. oslo.middleware ignores any other format.
var globalRequestPattern = lazyregexp.New(`^req-[a-f0-9]{8}(-[a-f0-9]{4}){3}-[a-f0-9]{12}$`)

// GlobalRequest returns the global request ID, which an OpenStack service attaches
// to all calls that it makes on behalf of one request. It returns "" if there is no
// valid one.
func GlobalRequest(r *http.Request) string {
	if id := r.Header.Get("X-Openstack-Request-Id"); globalRequestPattern.MatchString(id) {
		return id
	}
	return ""
}
