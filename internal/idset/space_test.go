package idset

import (
	"fmt"
	"testing"
)

func TestOverlaps(t *testing.T) {
	var pools []Pool
	for _, p := range [][4]string{
		{"wide", "IP", "", "10.0.0.0/24"}, {"inside", "IP", "default", "10.0.0.5"}, {"edge", "IP", "", "10.0.0.254-10.0.1.9"}, {"next", "IP", "", "10.0.1.10"},
		{"far", "IP", "far", "10.0.0.5"}, {"other class", "VIP", "", "10.0.0.5"},
		{"host1", "PORT", "", "1-9"}, {"host2", "PORT", "", "1-9"}, {"a", "VLAN", "lab", "1-9"}, {"b", "VLAN", "lab", "9"}, {"counted", "VLAN", "lab", ""},
	} {
		ranges, err := ParseRanges(p[3])
		if err != nil {
			t.Fatal(err)
		}
		pools = append(pools, Pool{p[0], p[1], p[2], ranges})
	}
	got := ""
	for _, o := range Overlaps(pools) {
		got += fmt.Sprintf("%s %s %s; ", o.A.Provider, o.B.Provider, o.ID)
	}
	if want := "wide inside 10.0.0.5; wide edge 10.0.0.254; a b 9; "; got != want {
		t.Errorf("got the overlaps %q, want %q", got, want)
	}
}
