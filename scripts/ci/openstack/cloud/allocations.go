package cloud

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/gophercloud/gophercloud/v2/openstack/placement/v1/resourceproviders"
)

// resources are amounts by resource class.
type resources = map[string]int

// servers lists the servers of all projects.
func (a *apis) servers(ctx context.Context) ([]servers.Server, error) {
	return list(ctx, servers.List(a.nova, servers.ListOpts{AllTenants: true}), servers.ExtractServers)
}

// checkAllocations checks that each Nova server has exactly its flavor's resources allocated on its
// host. others is the expected number of other allocations, which unconfirmed moves and jobs hold. Each
// host's usage must equal the sum of its allocations.
func (a *apis) checkAllocations(ctx context.Context, others int) error {
	all, err := a.servers(ctx)
	if err != nil {
		return err
	}
	claimed, err := a.claimed(ctx)
	if err != nil {
		return err
	}
	var errs error
	for _, s := range all {
		want := map[string]resources{s.Host: {}}
		for class, property := range map[string]string{"VCPU": "vcpus", "MEMORY_MB": "ram", "DISK_GB": "disk"} {
			amount, ok := s.Flavor[property].(float64)
			if !ok {
				return fmt.Errorf("the flavor of %s has no %s: %v", s.Name, property, s.Flavor)
			}
			want[s.Host][class] = int(amount)
		}
		if got := claimed[s.ID]; !maps.EqualFunc(got, want, maps.Equal[resources, resources]) {
			errs = errors.Join(errs, fmt.Errorf("%s (%s, %s) has the allocation %v, not %v", s.Name, s.ID, s.Status, got, want))
		}
		delete(claimed, s.ID)
	}
	if len(claimed) != others {
		errs = errors.Join(errs, fmt.Errorf("%d allocations belong to no server, want %d: %v", len(claimed), others, claimed))
	}
	return errs
}

// claimed returns the allocations by consumer and provider name.
func (a *apis) claimed(ctx context.Context) (map[string]map[string]resources, error) {
	providers, err := list(ctx, resourceproviders.List(a.placement, nil), resourceproviders.ExtractResourceProviders)
	if err != nil {
		return nil, err
	}
	if len(providers) != len(hosts) {
		return nil, fmt.Errorf("there are %d providers, not %d", len(providers), len(hosts))
	}
	all := map[string]map[string]resources{}
	for _, provider := range providers {
		// Read the usage first. A claim made in between shows up as a mismatch, and the caller retries.
		usage, errUsage := resourceproviders.GetUsages(ctx, a.placement, provider.UUID).Extract()
		found, errFound := resourceproviders.GetAllocations(ctx, a.placement, provider.UUID).Extract()
		if err := errors.Join(errUsage, errFound); err != nil {
			return nil, err
		}
		sum := resources{}
		for consumer, allocation := range found.Allocations {
			if all[consumer] == nil {
				all[consumer] = map[string]resources{}
			}
			all[consumer][provider.Name] = allocation.Resources
			for class, amount := range allocation.Resources {
				sum[class] += amount
			}
		}
		maps.DeleteFunc(usage.Usages, func(_ string, amount int) bool { return amount == 0 })
		if !maps.Equal(usage.Usages, sum) {
			return nil, fmt.Errorf("%s has the usage %v, and allocations of %v", provider.Name, usage.Usages, sum)
		}
	}
	return all, nil
}
