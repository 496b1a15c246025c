package machinemark

import "testing"

func TestIsGenericClass(t *testing.T) {
	for class, want := range map[string]bool{
		"CUSTOM_BENCH": true, "IPV4_ADDRESS": true, "DISK_GB": true,
		"VCPU": false, "MEMORY_MB": false, "PGPU": false, "SRIOV_NET_VF": false,
	} {
		if got := IsGenericClass(class); got != want {
			t.Errorf("%s: got %t, want %t", class, got, want)
		}
	}
}
