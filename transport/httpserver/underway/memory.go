package underway

import (
	"net/http"
	"net/netip"
	"sync"

	"github.com/treenode/treenode/internal/memlimit"
)

const (
	// MemoryMax is the default limit, in bytes. memoryParts reduces it to a part of a small node's memory.
	MemoryMax   = 512 << 20
	memoryParts = 6
	// Uncounted is the largest size that needs no reservation. It is about what a
	// connection uses anyway.
	Uncounted = 64 << 10
	// bodyMemoryFactor is the memory that each byte of a request body costs until
	// the response is sent: the raw body, its decoded form, and the resulting
	// command.
	bodyMemoryFactor = 8
)

// Memory is a memory budget. Create one with New. It is safe for concurrent use.
type Memory struct {
	// A reservation of up to maxAlone bytes may exceed max if there is no other, or it could never succeed.
	max, maxAlone int

	mu     sync.Mutex
	used   int
	usedBy map[netip.Prefix]int
}

// New returns a budget of the given size. Zero means MemoryMax, or less if the process has a low memory limit.
func New(bytes int) *Memory {
	m := &Memory{max: bytes, usedBy: map[netip.Prefix]int{}}
	if bytes <= 0 {
		m.max, m.maxAlone = memlimit.Share(memoryParts, MemoryMax), MemoryMax
	}
	return m
}

// quota is the part of the budget that the callers in a prefix may hold: half for
// one address, and three quarters for an IPv6 /64, since a single host may own all
// its addresses.
type quota struct {
	prefix netip.Prefix
	max    int
}

func (m *Memory) quotasFor(r *http.Request) []quota {
	remote, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return []quota{{max: m.max / 2}} // callers without an address share one quota
	}
	addr := remote.Addr().Unmap().WithZone("")
	quotas := []quota{{netip.PrefixFrom(addr, addr.BitLen()), m.max / 2}}
	if addr.Is6() {
		quotas = append(quotas, quota{netip.PrefixFrom(addr, 64).Masked(), m.max / 4 * 3})
	}
	return quotas
}

// TakeBody is like Take, but reserves the memory needed to process a request body
// of the given size.
func (m *Memory) TakeBody(r *http.Request, bytes int) (release func(), ok bool) {
	return m.Take(r, bodyMemoryFactor*bytes)
}

// Take reserves bytes for the request's caller until release is called, which must
// happen exactly once. It returns false if the memory is not available now.
func (m *Memory) Take(r *http.Request, bytes int) (release func(), ok bool) {
	if bytes <= Uncounted {
		return func() {}, true
	}
	quotas := m.quotasFor(r)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.used+bytes > m.max && (m.used > 0 || bytes > m.maxAlone) {
		return nil, false
	}
	for _, q := range quotas {
		if held := m.usedBy[q.prefix]; held > 0 && held+bytes > q.max { // a single reservation may exceed the quota
			return nil, false
		}
	}
	m.used += bytes
	for _, q := range quotas {
		m.usedBy[q.prefix] += bytes
	}
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.used -= bytes
		for _, q := range quotas {
			m.usedBy[q.prefix] -= bytes
			if m.usedBy[q.prefix] == 0 {
				delete(m.usedBy, q.prefix)
			}
		}
	}, true
}
