package client

import "github.com/treenode/treenode/client/internal/testhook"

func init() {
	testhook.InspectTree = func(tree any) testhook.TreeState {
		t := tree.(*Tree) //nolint:errcheck // testhook cannot import this package
		s := testhook.TreeState{
			Names: map[string]string{}, Generations: t.generations,
			Records: len(t.now.records), NameEntries: len(t.now.uuids),
		}
		for _, f := range []*forest{t.now, t.loaded} {
			for u, r := range f.records {
				s.Names[u] = r.name
			}
		}
		for _, list := range t.now.children {
			if len(list) == 0 {
				s.EmptyChildLists++
			}
		}
		return s
	}
}
