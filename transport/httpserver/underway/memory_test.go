package underway

import (
	"net/http"
	"testing"
)

func requestFrom(addr string) *http.Request { return &http.Request{RemoteAddr: addr} }

func TestPerCallerQuota(t *testing.T) {
	const mib = 1 << 20
	m := New(8 * mib)
	var releases []func()
	take := func(addr string, bytes int, want bool) {
		t.Helper()
		release, ok := m.Take(requestFrom(addr), bytes)
		if ok != want {
			t.Fatalf("%s takes %d: %v", addr, bytes, ok)
		}
		if ok {
			releases = append(releases, release)
		}
	}
	take("192.0.2.1:1", 3*mib, true)
	take("192.0.2.1:2", 2*mib, false)
	take("192.0.2.1:2", mib, true)
	take("192.0.2.1:3", Uncounted+1, false)
	take("192.0.2.1:3", Uncounted, true)
	take("192.0.2.2:1", 4*mib, true)
	take("192.0.2.3:1", mib, false) // the budget is exhausted
	for _, release := range releases {
		release()
	}
	if m.used != 0 || len(m.usedBy) != 0 {
		t.Errorf("%d bytes by %v are left", m.used, m.usedBy)
	}
	releases = nil
	take("[2001:db8::1]:1", 4*mib, true)
	take("[2001:db8::2]:1", 2*mib, true) // another address has its own quota
	take("[2001:db8::3]:1", mib, false)  // but the network's quota is exhausted
	take("[2001:db8:1::1]:1", 2*mib, true)
	for _, release := range releases {
		release()
	}
	take("192.0.2.1:1", 7*mib, true) // a single reservation may exceed the quota
	take("192.0.2.1:1", 9*mib, false)
}
