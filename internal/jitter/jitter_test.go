package jitter

import (
	"slices"
	"testing"
	"time"
)

func TestShorten(t *testing.T) {
	draw := func() (all []time.Duration) {
		Seed(7)
		for d := range time.Duration(100) {
			got := Shorten(d)
			if got < d/2 || got > d {
				t.Errorf("Shorten(%v) = %v, want from %v to %v", d, got, d/2, d)
			}
			all = append(all, got)
		}
		return all
	}
	if first, second := draw(), draw(); !slices.Equal(first, second) {
		t.Errorf("the same seed gave %v, want %v again", second, first)
	}
}
