package treeview

import (
	"fmt"
	"io"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// The time must grow in proportion to the hosts, whether they are roots or share one rack.
func BenchmarkWideTree(b *testing.B) {
	for _, parent := range []string{"", "rack"} {
		for _, hosts := range []int{1000, 10_000} {
			providers := []wire.Provider{{UUID: "site", Name: "site"}, {UUID: "rack", Name: "rack", Parent: "site"}}
			for i := range hosts {
				host := fmt.Sprint("host-", i)
				providers = append(providers, wire.Provider{UUID: host, Name: host, Parent: parent}, wire.Provider{UUID: host + "-gpu", Name: "gpu", Parent: host})
			}
			b.Run(fmt.Sprintf("parent=%s/hosts=%d", parent, hosts), func(b *testing.B) {
				for b.Loop() {
					if err := Tree(io.Discard, providers, Options{}); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
