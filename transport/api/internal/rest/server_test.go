package rest

import (
	"net/http"
	"testing"

	"github.com/treenode/treenode/transport/policy"
)

func TestRouteMustDeclareAccess(t *testing.T) {
	for name, c := range map[string]struct {
		route Route
		valid bool
	}{
		"action":                     {Route{Path: "/new", Action: policy.ReadMetrics}, true},
		"public":                     {Route{Path: "/new", Public: true}, true},
		"any caller":                 {Route{Path: "/new", AnyCaller: true}, true},
		"nothing":                    {Route{Path: "/new"}, false},
		"only an additional action":  {Route{Path: "/new", OwnAction: policy.ReadOwnHistory}, false},
		"public with an action":      {Route{Path: "/new", Public: true, Action: policy.ReadMetrics}, false},
		"protected at a public path": {Route{Path: "/public", AnyCaller: true}, false},
		"public at a protected path": {Route{Path: "/protected", Public: true}, false},
	} {
		t.Run(name, func(t *testing.T) {
			var s Server
			s.Handle(Route{Method: http.MethodGet, Path: "/public", Public: true})
			s.Handle(Route{Method: http.MethodGet, Path: "/protected", AnyCaller: true})
			defer func() {
				if got := recover(); (got == nil) != c.valid {
					t.Errorf("got the panic %v; want a panic: %t", got, !c.valid)
				}
			}()
			c.route.Method = http.MethodPost
			s.Handle(c.route)
		})
	}
}
