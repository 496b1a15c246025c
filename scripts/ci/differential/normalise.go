package main

import (
	"encoding/json"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/treenode/treenode/transport/placement/placementtest"
)

var (
	anyUUID = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`)
	foreign = regexp.MustCompile(`^CUSTOM_[0-9]{8}(_|\n|$)`)
)

const zeroUUID = "00000000-0000-0000-0000-000000000000"

// normalise makes a response comparable: the namespace becomes {ns}, server-generated UUIDs become
// {made}, and other histories' objects are removed from lists.
func normalise(a placementtest.Response, namespace string, r placementtest.Request) placementtest.Response {
	hasGenerated := false
	rename := func(text string) string {
		return anyUUID.ReplaceAllStringFunc(text, func(u string) string {
			if strings.HasPrefix(u, namespace) || u == zeroUUID || strings.Contains(r.Path, u) || strings.Contains(r.Body, u) {
				return u
			}
			hasGenerated = true
			return "{made}"
		})
	}
	path, _, _ := strings.Cut(r.Path, "?")
	if path == "/allocation_candidates" && a.Status == http.StatusOK {
		a.Body = onlyOwnCandidates(a.Body, namespace)
	}
	a.Body = rename(a.Body)
	if a.Status == http.StatusOK && r.Method == http.MethodGet {
		switch path {
		case "/resource_classes", "/traits", "/resource_providers":
			a.Body = onlyOwn(a.Body, namespace, strings.Contains(r.Path, "associated"))
		}
	}
	a.Body = strings.ReplaceAll(a.Body, namespace, "{ns}")
	if methods := a.Headers["allow"]; methods != "" {
		all := strings.Split(methods, ", ")
		slices.Sort(all)
		a.Headers["allow"] = strings.Join(all, ", ")
	}
	for name, value := range a.Headers {
		a.Headers[name] = strings.ReplaceAll(rename(value), namespace, "{ns}")
	}
	if hasGenerated {
		a.Body = placementtest.Normalize(a.Body, a.Headers["content-type"]) // the replacements changed the sort order
	}
	return a
}

func compact(v any) string {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // it was JSON
	}
	return string(text)
}

// onlyOwn removes other histories' objects from a list. strict also removes standard names, because
// other histories affect which traits are associated.
func onlyOwn(body, namespace string, strict bool) string {
	var lists map[string][]json.RawMessage
	if json.Unmarshal([]byte(body), &lists) != nil {
		return body
	}
	for name, list := range lists {
		lists[name] = slices.DeleteFunc(list, func(entry json.RawMessage) bool {
			if strings.Contains(string(entry), namespace) {
				return false
			}
			if strict || name == "resource_providers" {
				return true
			}
			var class struct{ Name string }
			var trait string
			if json.Unmarshal(entry, &class) != nil && json.Unmarshal(entry, &trait) != nil {
				return false
			}
			if foreign.MatchString(class.Name) {
				return true
			}
			// The set of standard traits depends on the release.
			return trait != "" && trait != "HW_CPU_X86_VMX" && trait != "HW_CPU_X86_SGX"
		})
	}
	return compact(lists)
}

// onlyOwnCandidates removes candidates from other histories, which a mutated query may match.
func onlyOwnCandidates(body, namespace string) string {
	hasForeignUUID := func(text string) bool {
		return slices.ContainsFunc(anyUUID.FindAllString(text, -1), func(u string) bool { return !strings.HasPrefix(u, namespace) })
	}
	var b candidateBody
	if !hasForeignUUID(body) || json.Unmarshal([]byte(body), &b) != nil {
		return body
	}
	b.Requests = slices.DeleteFunc(b.Requests, func(r json.RawMessage) bool { return hasForeignUUID(string(r)) })
	maps.DeleteFunc(b.Summaries, func(u string, _ json.RawMessage) bool { return hasForeignUUID(u) })
	return compact(b)
}
