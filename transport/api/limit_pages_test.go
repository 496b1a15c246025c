package api

import (
	"net/url"
	"slices"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

func TestPagesShowEveryLimitOnce(t *testing.T) {
	l := newStoredLab(t)
	var all []string
	for _, project := range []string{"a", "a/b", "web"} {
		for _, class := range []string{"DISK_GB", "PGPU", "VCPU"} {
			l.apply(tree.SetLimit{Project: project, Class: class, Amount: 1})
			all = append(all, project+" "+class)
		}
	}
	for query, want := range map[string][]string{"limit=1": all, "limit=2": all, "limit=9": all, "limit=2&project=a/b": all[3:6]} {
		var got []string
		after := ""
		for range len(all) + 1 {
			page := decoded[wire.LimitsAnswer](t, l.want(200, "olga", "GET /v1/limits?"+query+after, ""))
			for _, limit := range page.Limits {
				got = append(got, limit.Project+" "+limit.ResourceClass)
			}
			if page.Next == "" {
				break
			}
			after = "&after=" + url.QueryEscape(page.Next)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got the limits %q, want %q", query, got, want)
		}
	}
}
