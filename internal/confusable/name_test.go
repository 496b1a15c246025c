package confusable

import "testing"

func TestNormalizeName(t *testing.T) {
	for _, same := range [][]string{
		{"Größe 1", "Gro\u0308ße 1", "Größe\u00a01", " Größe 1", "Größe 1 "},
		{"host-1", "host-1 ", "“host-1”", "host\u20111", "host\u20131", "ho\u200bst-1", `"host-1"`, "\thost-1"},
		{"jane's", "jane’s"},
	} {
		for _, name := range same {
			if NormalizeName(name) != NormalizeName(same[0]) {
				t.Errorf("%q does not look like %q", name, same[0])
			}
		}
	}
	seen := map[string]string{}
	for _, name := range []string{"host-1", "Host-1", "host 1", "host_1", "host1", "Größe", "Grosse", "größe", `rack "7"`, "", `"`} {
		if other, duplicate := seen[NormalizeName(name)]; duplicate {
			t.Errorf("%q looks like %q", name, other)
		}
		seen[NormalizeName(name)] = name
	}
}
