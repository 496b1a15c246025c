package main

import "testing"

func TestFormatRow(t *testing.T) {
	for row, want := range map[string]string{
		"| 20 | 695.87ms | 1.09526s | 999.7ms | 2m4s | 0s |\n":   "| 20 | 696 ms | 1.1 s | 1 s | 124 s | 0 ms |\n",
		"| few-1000@1 | 1021/s, p50 910µs, p99 3.61ms |\n":       "| few-1000@1 | 1,021/s, p50 0.91 ms, p99 3.61 ms |\n",
		"| 1000000 | 12128x | 0.0589 | 1,061 | 999 | 1794 MiB |": "| 1,000,000 | 12,128x | 0.0589 | 1,061 | 999 | 1,794 MiB |",
		"| 57% (4257 of 7420/s) |":                               "| 57% (4,257 of 7,420/s) |",
	} {
		if got := formatRow(row); got != want {
			t.Errorf("formatRow(%q) = %q, want %q", row, got, want)
		}
	}
}
