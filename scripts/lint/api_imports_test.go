package lint

import (
	"slices"
	"strings"
	"testing"
)

// apiRoot has the packages of the native API.
const apiRoot = "transport/api/internal"

// apiLayers are the packages below apiRoot, from the bottom up: each may import those of the lines before its own.
var apiLayers = [][]string{
	{"apierr"},
	{"show", "strictjson"},
	{"convert", "rest"},
	{"listing"},
	{"write"},
	{"search"},
	{"providers"},
	{"jobs"},
	{"history"},
	{"claims", "users", "watch"},
}

func init() {
	for i, line := range apiLayers {
		for _, name := range line {
			forbidden := map[string]string{}
			for _, other := range slices.Concat(apiLayers[i:]...) {
				if other != name {
					forbidden[module+"/"+apiRoot+"/"+other] = "the API is built from the bottom up, see apiLayers"
				}
			}
			rules = append(rules, rule{relPath: apiRoot + "/" + name, forbidden: forbidden})
		}
	}
}

// A package that apiLayers omits could import any other.
func TestAPILayersListEveryPackage(t *testing.T) {
	var got []string
	for _, p := range packages(t) {
		if name, ok := strings.CutPrefix(p.relPath(), apiRoot+"/"); ok {
			got = append(got, name)
		}
	}
	want := slices.Concat(apiLayers...)
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("%s has the packages %q, want those of apiLayers: %q", apiRoot, got, want)
	}
}

func TestAPIImportFindings(t *testing.T) {
	findings := func(importer, imported string) []string {
		return importFindings(apiRoot+"/"+importer, module+"/"+apiRoot+"/"+imported)
	}
	for _, lower := range []string{"providers", "write"} {
		for _, upper := range []string{"jobs", "claims"} {
			wantFindings(t, findings(lower, upper), []string{"see apiLayers"})
			wantFindings(t, findings(upper, lower), nil)
		}
	}
	wantFindings(t, findings("rest", "convert"), []string{"see apiLayers"})
}
