package tree

import (
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"
)

// allocationsByConsumer returns n allocations in consumer order, on random providers below maxProvider.
func allocationsByConsumer(n int, maxProvider uint32) []providerAllocation {
	random := rand.New(rand.NewPCG(1, 2)) //nolint:gosec // test data, not secret
	all := make([]providerAllocation, n)
	for i := range all {
		all[i].provider = random.Uint32N(maxProvider)
		binary.BigEndian.PutUint64(all[i].consumer[:], uint64(i))
	}
	return all
}

// sortByProviderStandard is like sortByProvider, but uses package slices.
func sortByProviderStandard(all []providerAllocation) []providerAllocation {
	slices.SortFunc(all, func(a, b providerAllocation) int {
		if a.provider != b.provider {
			return cmp.Compare(a.provider, b.provider)
		}
		return compareUUID(a.consumer, b.consumer)
	})
	return all
}

func TestSortByProviderMatchesSlices(t *testing.T) {
	for _, n := range []int{0, 1, 5000} {
		for _, maxProvider := range []uint32{1, 100, 1 << 20, 1<<32 - 1} {
			all := allocationsByConsumer(n, maxProvider)
			if want := sortByProviderStandard(slices.Clone(all)); !slices.Equal(sortByProvider(all), want) {
				t.Errorf("%d allocations on providers below %d are in the wrong order", n, maxProvider)
			}
		}
	}
}

func BenchmarkSortByProvider(b *testing.B) {
	all := allocationsByConsumer(300_000, 1000)
	run := func(name string, sort func([]providerAllocation) []providerAllocation) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				sort(slices.Clone(all))
			}
		})
	}
	run("own", sortByProvider)
	run("standard", sortByProviderStandard)
}
