package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/treenode/treenode/transport/placement/placementtest"
)

// candidateBody is a candidates response. Requests stay normalised JSON, so equal candidates have equal
// text.
type candidateBody struct {
	Requests  []json.RawMessage          `json:"allocation_requests"`
	Summaries map[string]json.RawMessage `json:"provider_summaries"`
}

func parseCandidates(a placementtest.Response) (candidateBody, bool) {
	var b candidateBody
	return b, a.Status == http.StatusOK && json.Unmarshal([]byte(a.Body), &b) == nil
}

func (b candidateBody) texts() map[string]bool {
	all := map[string]bool{}
	for _, r := range b.Requests {
		all[string(r)] = true
	}
	return all
}

var limits = regexp.MustCompile(`(?:^|([?&;]))limit=[^&;]*`)

// unlimited returns the request without its limit, and the limit or 0.
func unlimited(s step) (step, int) {
	_, rest, found := strings.Cut(s.path, "limit=")
	if !found {
		return s, 0
	}
	n, err := strconv.Atoi(rest[:len(rest)-len(strings.TrimLeft(rest, "0123456789"))])
	if err != nil {
		return s, 0
	}
	s.path = limits.ReplaceAllString(s.path, "$1")
	return s, n
}

// judgeCandidates compares two candidates responses whose text differs.
func (p *pair) judgeCandidates(namespace string, s step, reference, ours *placementtest.Response) (string, verdict, error) {
	if _, ok := parseCandidates(*ours); !ok {
		return "", differs, nil
	}
	all, limit := unlimited(s)
	if limit > 0 {
		var err error
		limitedReference, limited := *reference, *ours
		*reference, err = p.send(p.referenceURL, namespace, all)
		if err != nil {
			return "", differs, err
		}
		*ours, err = p.send(p.ours[p.turn%len(p.ours)], namespace, all)
		if err != nil {
			return "", differs, err
		}
		if !isValidSubset(limited, *ours, limit) {
			return "", differs, nil
		}
		failed := limitedReference.Status == http.StatusInternalServerError
		if !failed && !sameHeaders(limitedReference, limited) {
			return "", differs, nil
		}
		if reference.String() == ours.String() {
			if !isValidSubset(limitedReference, *reference, limit) {
				return "", differs, nil
			}
			return "", equivalent, nil
		}
	}
	for _, k := range knownCandidateDifferences {
		if k.matches(newCandidateDifference(all, *reference, *ours)) {
			return k.reason, equivalent, nil
		}
	}
	return "", differs, nil
}

func sameHeaders(a, b placementtest.Response) bool {
	a.Body, b.Body = "", ""
	return a.String() == b.String()
}

// isValidSubset reports whether chosen has as many of whole's candidates as the limit allows, with the
// same provider summaries.
func isValidSubset(chosen, whole placementtest.Response, limit int) bool {
	c, ok := parseCandidates(chosen)
	w, alsoOK := parseCandidates(whole)
	if !ok || !alsoOK || len(c.Requests) != min(limit, len(w.Requests)) {
		return false
	}
	// Before 1.34, candidates that differ only in their mappings have the same text.
	left := map[string]int{}
	for _, r := range w.Requests {
		left[string(r)]++
	}
	for _, r := range c.Requests {
		if left[string(r)]--; left[string(r)] < 0 {
			return false
		}
		for _, u := range anyOwnUUID.FindAllString(string(r), -1) {
			if c.Summaries[u] == nil {
				return false
			}
		}
	}
	for u, summary := range c.Summaries {
		if string(w.Summaries[u]) != string(summary) {
			return false
		}
	}
	return true
}

var anyOwnUUID = regexp.MustCompile(`\{ns\}-[0-9a-f-]{27}`)

// candidateDifference summarizes how two candidates responses differ.
type candidateDifference struct {
	step            step
	query           url.Values
	reference, ours placementtest.Response
	// bothOK is set if both responses are candidate lists. The fields below are valid only then.
	bothOK        bool
	onlyOurs      []string // candidates that only this service returned
	onlyReference []string // candidates that only the reference returned
	summaries     bool     // the summaries of common providers are equal
	wrongAmounts  bool     // each candidate in onlyReference differs from the requested amounts
	shared        bool     // each candidate in onlyOurs serves the unsuffixed group from a sharing provider
	headersOK     bool
	plausible     bool // each candidate in onlyOurs has the requested amounts, and fits
}

func newCandidateDifference(s step, reference, ours placementtest.Response) candidateDifference {
	d := candidateDifference{step: s, reference: reference, ours: ours}
	_, raw, _ := strings.Cut(s.path, "?")
	d.query, _ = url.ParseQuery(strings.ReplaceAll(raw, ";", "&")) // both services take either separator
	r, ok := parseCandidates(reference)
	o, alsoOK := parseCandidates(ours)
	d.bothOK = ok && alsoOK
	if !d.bothOK {
		return d
	}
	d.headersOK = sameHeaders(reference, ours)
	inReference, inOurs := r.texts(), o.texts()
	d.wrongAmounts = true
	d.shared = true
	d.plausible = true
	for text := range inReference {
		if !inOurs[text] {
			d.onlyReference = append(d.onlyReference, text)
			d.wrongAmounts = d.wrongAmounts && sums(text) != requestedAmounts(d.query)
		}
	}
	for text := range inOurs {
		if !inReference[text] {
			d.onlyOurs = append(d.onlyOurs, text)
			d.plausible = d.plausible && sums(text) == requestedAmounts(d.query) && fits(text, o.Summaries)
			d.shared = d.shared && usesSharingProvider(text, o.Summaries)
		}
	}
	d.summaries = true
	for u, summary := range r.Summaries {
		if other := o.Summaries[u]; other != nil && string(other) != string(summary) {
			d.summaries = false
		}
	}
	return d
}

// allocation is what a candidate takes of one provider.
type allocation struct {
	Provider  struct{ UUID string } `json:"resource_provider"`
	Resources map[string]int
}

// allocationsOf parses a candidate in list or dictionary form.
func allocationsOf(request string) []allocation {
	var body struct{ Allocations json.RawMessage }
	if json.Unmarshal([]byte(request), &body) != nil {
		return nil
	}
	var byProvider map[string]allocation
	var listed []allocation
	if json.Unmarshal(body.Allocations, &byProvider) == nil {
		for u, a := range byProvider {
			a.Provider.UUID = u
			listed = append(listed, a)
		}
	} else if json.Unmarshal(body.Allocations, &listed) != nil {
		return nil
	}
	return listed
}

// sums formats a candidate's total amount per class.
func sums(request string) string {
	total := map[string]int{}
	for _, a := range allocationsOf(request) {
		for class, n := range a.Resources {
			total[class] += n
		}
	}
	return fmt.Sprint(total)
}

// usesSharingProvider reports whether a candidate satisfies the unsuffixed group from one sharing provider or,
// without mappings, uses any sharing provider.
func usesSharingProvider(request string, summaries map[string]json.RawMessage) bool {
	var body struct{ Mappings map[string][]string }
	if json.Unmarshal([]byte(request), &body) != nil {
		return false
	}
	from := anyOwnUUID.FindAllString(request, -1)
	if body.Mappings != nil {
		if from = body.Mappings[""]; len(from) != 1 {
			return false
		}
	}
	return slices.ContainsFunc(from, func(u string) bool { return strings.Contains(string(summaries[u]), sharing) })
}

// fits reports whether the summaries show enough free capacity for a candidate.
func fits(request string, summaries map[string]json.RawMessage) bool {
	for _, a := range allocationsOf(request) {
		var summary struct {
			Resources map[string]struct{ Capacity, Used int }
		}
		if json.Unmarshal(summaries[a.Provider.UUID], &summary) != nil {
			return false
		}
		for class, n := range a.Resources {
			if has := summary.Resources[class]; has.Used+n > has.Capacity {
				return false
			}
		}
	}
	return true
}

// requestedAmounts formats a query's total amount per class.
func requestedAmounts(query url.Values) string {
	total := map[string]int{}
	for name, values := range query {
		if !strings.HasPrefix(name, "resources") {
			continue
		}
		group := map[string]int{}
		for pair := range strings.SplitSeq(values[len(values)-1], ",") {
			class, amount, _ := strings.Cut(pair, ":")
			n, err := strconv.Atoi(strings.TrimSpace(amount))
			if err != nil {
				return "?"
			}
			group[class] = n
		}
		for class, n := range group {
			total[class] += n
		}
	}
	return fmt.Sprint(total)
}

// requiresAny reports whether a group requires a trait or an aggregate.
func (d candidateDifference) requiresAny(suffix string) bool {
	for _, value := range append(slices.Clone(d.query["required"+suffix]), d.query["member_of"+suffix]...) {
		for name := range strings.SplitSeq(value, ",") {
			if strings.HasPrefix(value, "!in:") {
				break
			}
			if !strings.HasPrefix(strings.TrimSpace(name), "!") {
				return true
			}
		}
	}
	return false
}

// referenceHasFewer reports whether the only difference is that the reference lacks candidates.
func (d candidateDifference) referenceHasFewer() bool {
	return d.bothOK && d.headersOK && d.summaries && d.plausible && len(d.onlyOurs) > 0 && len(d.onlyReference) == 0
}

// referenceHasMore reports whether the only difference is that the reference has extra candidates.
func (d candidateDifference) referenceHasMore() bool {
	return d.bothOK && d.headersOK && d.summaries && len(d.onlyOurs) == 0 && len(d.onlyReference) > 0
}

// sharesClass reports whether the unsuffixed group and another group request the same class.
func (d candidateDifference) sharesClass() bool {
	for name := range d.query {
		if name == "resources" || !strings.HasPrefix(name, "resources") {
			continue
		}
		for pair := range strings.SplitSeq(d.query.Get(name), ",") {
			class, _, _ := strings.Cut(pair, ":")
			if strings.Contains(","+d.query.Get("resources"), ","+class+":") {
				return true
			}
		}
	}
	return false
}

func (d candidateDifference) suffixes() []string {
	var all []string
	for name := range d.query {
		for _, key := range []string{"resources", "required", "member_of", "in_tree"} {
			if suffix, ok := strings.CutPrefix(name, key); ok && !slices.Contains(all, suffix) {
				all = append(all, suffix)
			}
		}
	}
	return all
}

// knownCandidateDifferences are the differences documented in package candidates.
var knownCandidateDifferences = []struct {
	reason   string
	evidence string
	matches  func(d candidateDifference) bool
}{
	{
		reason:   "In the reference a group without resources that has only in_tree, forbidden traits or forbidden aggregates finds nothing, and its in_tree is ignored beside a required trait; here each condition holds by itself.",
		evidence: "GET /allocation_candidates?resources1=A:1&required2=!T&same_subtree=1,2: nothing, though the provider of A has no T.",
		matches: func(d candidateDifference) bool {
			for _, suffix := range d.suffixes() {
				if d.query.Has("resources" + suffix) {
					continue
				}
				if !d.requiresAny(suffix) && d.referenceHasFewer() {
					return true
				}
				if d.query.Has("in_tree"+suffix) && d.referenceHasMore() {
					return true
				}
			}
			return false
		},
	},
	{
		reason:   "Where a tree is nested and there are several groups, the reference does not find a sharing provider that meets the group without suffix alone; here it does, as where several meet it.",
		evidence: "GET /allocation_candidates?resources=B:1&resources1=A:1: each candidate that the reference lacks has one sharing provider for B.",
		matches: func(d candidateDifference) bool {
			return d.referenceHasFewer() && d.shared && len(d.suffixes()) > 1 && d.query.Has("resources")
		},
	},
	{
		reason:   "The reference answers some requests with root_required or member_of and nested sharing providers with an internal error; here they have an answer.",
		evidence: "GET /allocation_candidates: 500.",
		matches: func(d candidateDifference) bool {
			return d.reference.Status == http.StatusInternalServerError && d.ours.Status == http.StatusOK
		},
	},
	{
		reason:   "The reference answers with amounts that sum up to more than was asked for, where a group without suffix and one with a suffix meet on shared classes.",
		evidence: "GET /allocation_candidates?resources=B:1,D:1&resources1=A:1,B:1: candidates that take 4 of B; where so many do not fit, there is none, though what was asked for fits.",
		matches: func(d candidateDifference) bool {
			return d.bothOK && d.headersOK && d.summaries && d.wrongAmounts && d.plausible && d.sharesClass()
		},
	},
}
