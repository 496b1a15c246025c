package clustercmd

import (
	"slices"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

func TestNodesThatLackProtection(t *testing.T) {
	bare := wire.Cluster{NodeID: "bare"}
	full := wire.Cluster{NodeID: "full", Backups: &wire.Backups{}, Encryption: &wire.Encryption{Active: "april"}}
	for name, test := range map[string]struct {
		nodes   []wire.Cluster
		invited bool
		want    []string
	}{
		"all have both":   {[]wire.Cluster{full, full}, true, nil},
		"one lacks both":  {[]wire.Cluster{full, bare}, false, []string{"warn backup bare", "warn encryption bare"}},
		"a single server": {[]wire.Cluster{bare}, true, []string{"warn backup bare"}},
		"open peer port":  {[]wire.Cluster{{NodeID: "open", PeerPortOpen: true}, bare}, false, []string{"ok backup ", "fail peer port open"}},
		"set up by hand":  {[]wire.Cluster{bare}, false, []string{"ok backup "}},
	} {
		var f findings
		checkProtection(test.nodes, test.invited, &f)
		var got []string
		for _, one := range f {
			got = append(got, one.Verdict+" "+one.Check+" "+one.About)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
