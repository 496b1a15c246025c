package servecmd

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/node/server"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/transport/auth"
	"github.com/treenode/treenode/transport/policy"
)

// With Keystone, members may claim only if the operator allows it.
func TestMembersClaimByAuthMode(t *testing.T) {
	member := auth.Identity{User: "eva", Project: "ml", Roles: []string{"member", "reader"}}
	granted := filepath.Join(t.TempDir(), "policy.yaml")
	rule := `treenode:holds:write: "rule:admin_or_service_api or (role:member and project_id:ml)"`
	if err := os.WriteFile(granted, []byte(rule), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		auth, mode, file string
		want             bool
	}{
		{authTokens, "secure", "", true},
		{authKeystone, "secure", "", false},
		{authKeystone, "legacy", "", false},
		{authKeystone, "secure", granted, true},
	} {
		var config server.Config
		flags := placementFlags{policyMode: c.mode, policyFile: c.file, order: "depth-first"}
		if err := flags.apply(&config, c.auth); err != nil {
			t.Fatal(err)
		}
		for range 2 { // also after a reload
			if got := config.Policy.Allows(policy.WriteHolds, member, ""); got != c.want {
				t.Errorf("%+v: allowed is %v", c, got)
			}
			if _, err := config.Policy.Poll(true); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestPlacementFlagsReachTheConfig(t *testing.T) {
	var flags placementFlags
	set := pflag.NewFlagSet("serve", pflag.ContinueOnError)
	flags.add(set)
	err := set.Parse(strings.Fields("--incomplete-project ml --incomplete-user eva --cors-origin https://a.example --searches-max 2 " +
		"--compress-from 3 --candidates-max 4 --candidates-random --candidates-order breadth-first --candidates-prefer spread"))
	var got server.Config
	if err := errors.Join(err, flags.apply(&got, authTokens)); err != nil {
		t.Fatal(err)
	}
	want := server.Config{Policy: got.Policy}
	want.IncompleteProject, want.IncompleteUser = "ml", "eva"
	want.CORSOrigins = []string{"https://a.example"}
	want.SearchesMax, want.CompressFrom = 2, 3
	want.Candidates = candidates.Options{MaxGenerated: 4, Random: true, Order: candidates.BreadthFirst, Prefer: candidates.Spread}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
