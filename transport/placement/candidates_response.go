package placement

import (
	"slices"
	"strconv"
	"sync"

	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/fsm/tree"
)

// candidateResponse builds the body of a response with candidates. Candidates are
// encoded as they are found, and only their JSON is retained. The names of classes,
// traits and suffixes need no escaping.
type candidateResponse struct {
	state   *tree.State
	version microversion
	body    []byte
	count   int
	summary candidates.Summary
	// classes are the requested classes. Below 1.27, summaries include no others.
	classes []uint32
}

// bodyPool holds the buffers of earlier responses. Most responses are of similar
// size, and growing a new buffer costs more than encoding into it.
var bodyPool = sync.Pool{New: func() any { return new([]byte) }}

// maxPooledBodyBytes is the largest buffer that is returned to the pool.
const maxPooledBodyBytes = 8 << 20

// release returns the buffer to the pool. The body must not be used afterwards.
func (resp *candidateResponse) release() {
	if body := resp.body; cap(body) <= maxPooledBodyBytes {
		bodyPool.Put(&body)
	}
	resp.body = nil
}

func newCandidateResponse(s *tree.State, version microversion, q *candidateQuery) *candidateResponse {
	resp := &candidateResponse{state: s, version: version, summary: candidates.Summary{Nested: version >= 29}}
	if pooled, ok := bodyPool.Get().(*[]byte); ok {
		resp.body = (*pooled)[:0]
	}
	resp.body = append(resp.body, `{"allocation_requests":[`...)
	for _, g := range q.groups {
		for _, n := range g.needs {
			if number, ok := s.ClassNumber(n.class); ok {
				resp.classes = append(resp.classes, number)
			}
		}
	}
	return resp
}

// add appends one candidate.
func (resp *candidateResponse) add(found *candidates.Candidate) {
	if resp.count > 0 {
		resp.body = append(resp.body, ',')
	}
	resp.count++
	resp.summary.Add(found)
	if resp.version < 12 {
		resp.addList(found.Allocations)
		return
	}
	b := append(resp.body, `{"allocations":{`...)
	for i := 0; i < len(found.Allocations); {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendUUID(b, found.Allocations[i].Provider)
		b = append(b, `:{"resources":{`...)
		b, i = appendResources(b, found.Allocations, i)
		b = append(b, "}}"...)
	}
	b = append(b, '}')
	if resp.version >= 34 {
		b = appendMappings(b, found.Mappings)
	}
	resp.body = append(b, '}')
}

// addList appends a candidate in the list format used below 1.12.
func (resp *candidateResponse) addList(allocations []candidates.Allocation) {
	b := append(resp.body, `{"allocations":[`...)
	for i := 0; i < len(allocations); {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, `{"resource_provider":{"uuid":`...)
		b = appendUUID(b, allocations[i].Provider)
		b = append(b, `},"resources":{`...)
		b, i = appendResources(b, allocations, i)
		b = append(b, "}}"...)
	}
	resp.body = append(b, "]}"...)
}

// appendResources encodes the allocations of the provider at index from, and
// returns the index of the next provider.
func appendResources(b []byte, all []candidates.Allocation, from int) ([]byte, int) {
	i := from
	for ; i < len(all) && all[i].Provider.Number() == all[from].Provider.Number(); i++ {
		if i > from {
			b = append(b, ',')
		}
		b = appendMember(b, all[i].Class, all[i].Amount)
	}
	return b, i
}

func appendMember(b []byte, name string, n int64) []byte {
	b = append(b, '"')
	b = append(b, name...)
	b = append(b, `":`...)
	return strconv.AppendInt(b, n, 10)
}

func appendUUID(b []byte, p tree.Provider) []byte {
	b = append(b, '"')
	b = p.UUID().Append(b)
	return append(b, '"')
}

func appendMappings(b []byte, mappings []candidates.Mapping) []byte {
	b = append(b, `,"mappings":{`...)
	for i, m := range mappings {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, '"')
		b = append(b, m.Suffix...)
		b = append(b, `":[`...)
		for j, p := range m.Providers {
			if j > 0 {
				b = append(b, ',')
			}
			b = appendUUID(b, p)
		}
		b = append(b, ']')
	}
	return append(b, '}')
}

// finish appends the summaries and returns the body.
func (resp *candidateResponse) finish() []byte {
	b := append(resp.body, `],"provider_summaries":{`...)
	for i, p := range resp.summary.Providers() {
		if i > 0 {
			b = append(b, ',')
		}
		b = resp.appendSummary(b, p)
	}
	resp.body = append(b, "}}"...)
	return resp.body
}

func (resp *candidateResponse) appendSummary(b []byte, p tree.Provider) []byte {
	b = appendUUID(b, p)
	b = append(b, `:{"resources":{`...)
	first := true
	p.EachInventory(func(class uint32, capacity, used int64) {
		if resp.version < 27 && !slices.Contains(resp.classes, class) {
			return
		}
		if !first {
			b = append(b, ',')
		}
		first = false
		b = append(b, '"')
		b = append(b, resp.state.ClassName(class)...)
		b = append(b, `":{`...)
		b = appendMember(b, "capacity", capacity)
		b = append(b, ',')
		b = appendMember(b, "used", used)
		b = append(b, '}')
	})
	b = append(b, '}')
	if resp.version >= 17 {
		b = append(b, `,"traits":[`...)
		first = true
		p.EachTrait(func(name string) {
			if !first {
				b = append(b, ',')
			}
			first = false
			b = append(b, '"')
			b = append(b, name...)
			b = append(b, '"')
		})
		b = append(b, ']')
	}
	if resp.version >= 29 {
		b = append(b, `,"parent_provider_uuid":`...)
		if parent, ok := p.Parent(); ok {
			b = appendUUID(b, parent)
		} else {
			b = append(b, "null"...)
		}
		b = append(b, `,"root_provider_uuid":`...)
		b = appendUUID(b, p.Root())
	}
	return append(b, '}')
}
