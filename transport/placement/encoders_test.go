package placement

import (
	"bytes"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"reflect"
	"testing"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// latestMicroversion is the microversion of the encoding/json forms in this file.
const latestMicroversion = 39

// candidateJSON and summaryJSON are the parts of a response with candidates, at the latest
// microversion, for encoding/json.
type candidateJSON struct {
	Allocations map[string]allocationJSON `json:"allocations"`
	Mappings    map[string][]string       `json:"mappings"`
}

type allocationJSON struct {
	Resources map[string]int64 `json:"resources"`
}

type summaryJSON struct {
	Resources map[string]capacityJSON `json:"resources"`
	Traits    []string                `json:"traits"`
	Parent    *string                 `json:"parent_provider_uuid"`
	Root      string                  `json:"root_provider_uuid"`
}

type capacityJSON struct {
	Capacity int64 `json:"capacity"`
	Used     int64 `json:"used"`
}

func newCandidateJSON(found *candidates.Candidate) candidateJSON {
	c := candidateJSON{map[string]allocationJSON{}, map[string][]string{}}
	for _, a := range found.Allocations {
		id := a.Provider.UUID().String()
		if c.Allocations[id].Resources == nil {
			c.Allocations[id] = allocationJSON{map[string]int64{}}
		}
		c.Allocations[id].Resources[a.Class] = a.Amount
	}
	for _, m := range found.Mappings {
		for _, p := range m.Providers {
			c.Mappings[m.Suffix] = append(c.Mappings[m.Suffix], p.UUID().String())
		}
	}
	return c
}

func parentJSON(p tree.Provider) *string {
	if parent, ok := p.Parent(); ok {
		return new(parent.UUID().String())
	}
	return nil
}

// marshalCandidates encodes a response with encoding/json.
func marshalCandidates(s *tree.State, all []candidateJSON, summary *candidates.Summary) ([]byte, error) {
	summaries := map[string]summaryJSON{}
	for _, p := range summary.Providers() {
		one := summaryJSON{map[string]capacityJSON{}, []string{}, parentJSON(p), p.Root().UUID().String()}
		p.EachInventory(func(class uint32, capacity, used int64) {
			one.Resources[s.ClassName(class)] = capacityJSON{capacity, used}
		})
		p.EachTrait(func(name string) { one.Traits = append(one.Traits, name) })
		summaries[p.UUID().String()] = one
	}
	return json.Marshal(struct {
		Candidates []candidateJSON        `json:"allocation_requests"`
		Summaries  map[string]summaryJSON `json:"provider_summaries"`
	}{all, summaries})
}

// marshalProvider encodes a provider at the latest microversion with encoding/json.
func marshalProvider(b *bytes.Buffer, p tree.Provider) error {
	type link struct {
		Rel  string `json:"rel"`
		Href string `json:"href"`
	}
	id := p.UUID().String()
	links := append(make([]link, 0, 1+len(providerLinks)), link{"self", "/resource_providers/" + id})
	for _, l := range providerLinks {
		links = append(links, link{l.name, links[0].Href + "/" + l.name})
	}
	return json.NewEncoder(b).Encode(struct {
		UUID       string  `json:"uuid"`
		Name       string  `json:"name"`
		Generation uint64  `json:"generation"`
		Links      []link  `json:"links"`
		Parent     *string `json:"parent_provider_uuid"`
		Root       string  `json:"root_provider_uuid"`
	}{id, p.Name(), p.Generation(), links, parentJSON(p), p.Root().UUID().String()})
}

// encoderPair holds two functions that must produce equivalent JSON.
type encoderPair struct {
	name          string
	own, standard func() []byte
}

// encoderPairs returns this package's response encoders, each with its encoding/json version. The
// encoders of candidates include the search.
func encoderPairs(t testing.TB) []encoderPair {
	t.Helper()
	_, node := benchNode(t, true)
	view, err := node.Read(t.Context(), 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	s := view.Tree
	c := &call{handler: &handler{}, version: latestMicroversion, r: httptest.NewRequest(http.MethodGet,
		"/?resources=DISK_GB:3&resources_C=VCPU:1,MEMORY_MB:2&resources_F=FPGA:1&same_subtree=_C,_F&group_policy=none", nil)}
	q, f := c.parseCandidateQuery()
	if f != nil {
		t.Fatalf("the query was rejected: %s", f.message)
	}
	eachCandidate := func(add func(*candidates.Candidate)) {
		r, _ := q.request(true, c.config.Candidates)
		search, err := candidates.New(s, r, nil)
		if err != nil {
			t.Fatal(err)
		}
		var found candidates.Candidate
		for search.NextInto(&found) {
			add(&found)
		}
	}
	listProviders := func(add func(*bytes.Buffer, tree.Provider)) []byte {
		b := bytes.NewBufferString("[")
		for p := range s.Providers(0) {
			if b.Len() > 1 {
				b.WriteByte(',')
			}
			add(b, p)
		}
		return append(b.Bytes(), ']')
	}
	return []encoderPair{{
		name: "candidates",
		own: func() []byte {
			resp := newCandidateResponse(s, c.version, q)
			eachCandidate(resp.add)
			return resp.finish()
		},
		standard: func() []byte {
			var all []candidateJSON
			summary := candidates.Summary{Nested: true}
			eachCandidate(func(found *candidates.Candidate) {
				summary.Add(found)
				all = append(all, newCandidateJSON(found))
			})
			b, err := marshalCandidates(s, all, &summary)
			if err != nil {
				t.Fatal(err)
			}
			return b
		},
	}, {
		name: "providers",
		own: func() []byte {
			e := c.newProviderEncoder(nil)
			return listProviders(func(b *bytes.Buffer, p tree.Provider) {
				e.buf = b
				e.add(p)
			})
		},
		standard: func() []byte {
			return listProviders(func(b *bytes.Buffer, p tree.Provider) {
				if err := marshalProvider(b, p); err != nil {
					t.Fatal(err)
				}
			})
		},
	}}
}

func TestEncodersMatchEncodingJSON(t *testing.T) {
	t.Parallel()
	for _, pair := range encoderPairs(t) {
		own, standard := pair.own(), pair.standard()
		var got, want any
		if err := errors.Join(json.Unmarshal(own, &got), json.Unmarshal(standard, &want)); err != nil {
			t.Fatalf("%s: an encoder wrote invalid JSON: %v", pair.name, err)
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %.600s\nwant %.600s", pair.name, own, standard)
		}
		if len(own) < 100_000 {
			t.Errorf("%s: the response has only %d bytes: %.600s", pair.name, len(own), own)
		}
	}
}

func BenchmarkEncoders(b *testing.B) {
	for _, pair := range encoderPairs(b) {
		run := func(name string, encode func() []byte) {
			b.Run(pair.name+"/"+name, func(b *testing.B) {
				for b.Loop() {
					encode()
				}
			})
		}
		run("own", pair.own)
		run("standard", pair.standard)
	}
}
