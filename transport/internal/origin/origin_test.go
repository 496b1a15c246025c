package origin

import (
	"net/http/httptest"
	"reflect"
	"testing"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/transport/auth"
)

func TestOf(t *testing.T) {
	const global = "req-0190b3a4-0000-4000-8000-00000000000f"
	for header, want := range map[string]string{
		global: global, "": "", global + "0": "", "x" + global: "", global[4:]: "",
		"req-0190B3A4-0000-4000-8000-00000000000F": "", "req-0190b3a400004000800000000000000f": "", global + "\n": "",
	} {
		r := httptest.NewRequest("PUT", "/", nil)
		r.RemoteAddr = "[::ffff:192.0.2.7]:4711"
		r.Header["X-Openstack-Request-Id"] = []string{header}
		got := Of(r, auth.Identity{User: "u", Project: "p", Roles: []string{"admin"}, System: true, Attributes: []string{"domain=d"}, Token: [32]byte{1}}, "a", "req-1")
		if want := (cluster.Origin{
			User: "u", Project: "p", Roles: []string{"admin"}, System: true, Attributes: []string{"domain=d"}, Token: [32]byte{1},
			Action: "a", Request: "req-1", Client: "192.0.2.7", GlobalRequest: want,
		}); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: %+v, want %+v", header, got, want)
		}
	}
	r := httptest.NewRequest("PUT", "/", nil)
	for addr, want := range map[string]string{"[fe80::1%eth0]:80": "fe80::1", "@": "", "": ""} {
		if r.RemoteAddr = addr; Client(r) != want {
			t.Errorf("%q is told as %q", addr, Client(r))
		}
	}
}
