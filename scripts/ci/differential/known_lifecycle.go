package main

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"github.com/treenode/treenode/transport/placement/placementtest"
)

// Reasons for differences about recreated objects, shrunk inventories and browsers.
const (
	reasonGenerations = "In the reference a provider or consumer that is made again has the generations that its UUID had before; here its first change goes on above them, so that no old one matches."
	reasonShrunk      = "The reference refuses allocations that exceed an inventory which has shrunk, even where they use no more than before; here a consumer can be moved off such a host."
	reasonRedirect    = "Browsers are sent from the root to the page."
)

var (
	generations = regexp.MustCompile(`("(?:resource_provider_|consumer_)?generation": ?|expected |actual: |given: |but got )([0-9]+)`)
	// explicitGeneration matches a literal non-zero generation in a request. Every new provider starts
	// at 0.
	explicitGeneration = regexp.MustCompile(`"(?:resource_provider_|consumer_)?generation":[1-9]`)
	allocationRejected = regexp.MustCompile(`Unable to create allocation for '(\w+)' on resource provider '([0-9a-z{}-]+)'\. The requested amount would (violate|exceed)`)
)

// generationPlaceholder matches the placeholder for a provider's generation.
func generationPlaceholder(provider string) *regexp.Regexp {
	return regexp.MustCompile(`"{gen:` + regexp.QuoteMeta(provider) + `}"`)
}

// onlyHigher reports whether the responses differ only in generations, where ours is always the higher
// one and the reference's is not zero.
func onlyHigher(_ step, reference, ours placementtest.Response) bool {
	if generations.ReplaceAllString(reference.String(), "$1") != generations.ReplaceAllString(ours.String(), "$1") {
		return false
	}
	theirs, own := generations.FindAllStringSubmatch(reference.Body, -1), generations.FindAllStringSubmatch(ours.Body, -1)
	for i := range theirs {
		a, errA := strconv.ParseUint(theirs[i][2], 10, 64)
		b, errB := strconv.ParseUint(own[i][2], 10, 64)
		if errA != nil || errB != nil {
			return false
		}
		if a != b && (a == 0 || b < a) {
			return false
		}
	}
	return true
}

// outdated reports whether only the reference accepted a generation from before the object was
// recreated.
func outdated(s step, reference, ours placementtest.Response) bool {
	return reference.Status < 300 && ours.Status == http.StatusConflict && explicitGeneration.MatchString(s.body) && strings.Contains(ours.Body, "generation")
}

func redirectedToUI(s step, reference, ours placementtest.Response) bool {
	token, given := s.headers["X-Auth-Token"]
	return s.method == http.MethodGet && s.path == "/" && ours.Status == http.StatusSeeOther && reference.Status == http.StatusOK &&
		given && token == "" && s.version == "" && s.headers["OpenStack-API-Version"] == "" &&
		strings.Contains(s.headers["Accept"], mediaHTML) && !strings.Contains(s.headers["Accept"], mediaJSON)
}

const (
	mediaHTML = "text/html"
	mediaJSON = "application/json"
)

// judgeClaim compares responses to a claim that only the reference rejected. That is a known difference
// if usage did not grow beyond the reference's. In both services, a reshape must respect the units of
// the inventories that it sets.
func (p *pair) judgeClaim(namespace string, s step, reference, ours *placementtest.Response) (string, verdict, error) {
	refused := allocationRejected.FindStringSubmatch(reference.Body)
	if refused == nil || ours.Status >= 300 {
		return "", differs, nil
	}
	class, of := refused[1], refused[2]
	var body struct {
		Inventories map[string]struct{ Inventories map[string]any }
	}
	if s.path == "/reshaper" && refused[3] == "violate" && json.Unmarshal([]byte(s.body), &body) == nil {
		if _, sets := body.Inventories[of].Inventories[class]; sets {
			return "", differs, nil
		}
	}
	var used [2]int64
	for i, base := range []string{p.referenceURL, p.ours[p.turn%len(p.ours)]} {
		a, err := p.send(base, namespace, step{method: http.MethodGet, path: "/resource_providers/" + of + "/usages", version: "1.39"})
		if err != nil {
			return "", differs, err
		}
		var shown struct{ Usages map[string]int64 }
		if err := json.Unmarshal([]byte(a.Body), &shown); err != nil {
			return "", differs, nil //nolint:nilerr // no usages: a difference, too
		}
		used[i] = shown.Usages[class]
	}
	if used[1] > used[0] {
		return "", differs, nil
	}
	return reasonShrunk, diverged, nil
}
