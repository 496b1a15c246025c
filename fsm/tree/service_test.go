package tree

import (
	"testing"
)

func TestService(t *testing.T) {
	s := mustApply(t, sample(t), CreateTrait{"CUSTOM_X"})
	if v := s.Service(); !v.AllInService() || v.IsOut(mustFind(t, s, "nic")) {
		t.Error("something is out of service at first")
	}
	s = mustApply(t, s, CordonProvider{Provider: ByName("numa0"), Reason: "fan"}, ChangeTraits{Add, ByName("storage"), []string{DisabledTrait}})
	check := func(want map[string]string) {
		t.Helper()
		v := s.Service()
		causes := map[string]bool{}
		for _, cause := range want {
			causes[cause] = true
		}
		n := 0
		for p := range v.ProvidersOut(0) {
			n++
			if !causes[p.Name()] {
				t.Errorf("%s is told as taken out of service", p.Name())
			}
		}
		if n != len(causes) {
			t.Errorf("%d were taken out of service, want %v", n, causes)
		}
		for p := range s.Providers(0) {
			have := ""
			if why, out := v.Outage(p); out {
				have = why.Provider.Name()
				if (why.Cordon == nil) != why.Provider.HasTrait(DisabledTrait) {
					t.Errorf("%s: the cordon is %v", p.Name(), why.Cordon)
				}
			}
			if have != want[p.Name()] || v.IsOut(p) != (have != "") || v.IsOutItself(p) != (have == p.Name()) {
				t.Errorf("%s is out of service by %q, want %q", p.Name(), have, want[p.Name()])
			}
		}
	}
	check(map[string]string{"numa0": "numa0", "nic": "numa0", "storage": "storage"})
	s = mustApply(t, s, CordonProvider{Provider: ByName("host")})
	check(map[string]string{"host": "host", "numa0": "numa0", "numa1": "host", "nic": "numa0", "storage": "storage"})
	if why, out := s.Service().Above(mustFind(t, s, "numa0")); !out || why.Provider.Name() != "host" {
		t.Errorf("above numa0 %v is out of service", why)
	}
	s = mustApply(t, s, UncordonProvider{ByName("numa0")}, UncordonProvider{ByName("numa1")}, ChangeTraits{Remove, ByName("storage"), []string{DisabledTrait}})
	check(map[string]string{"host": "host", "numa0": "host", "numa1": "host", "nic": "host"})
	s = mustApply(t, s, UncordonProvider{ByName("host")})
	check(nil)
}

func BenchmarkOutage(b *testing.B) {
	s := New()
	ops := []Op{create(1, "rack", ""), create(2, "other", ""), CordonProvider{Provider: ByName("other")}}
	for n := 3; n < 1000; n++ {
		ops = append(ops, create(n, testUUID(n).String(), "rack"))
	}
	s, _, err := s.Apply(now, Txn{Ops: ops}, nil)
	if err != nil {
		b.Fatal(err)
	}
	v, all := s.Service(), mustFind(b, s, "rack").Subtree()
	for i := 0; b.Loop(); i++ {
		if v.IsOut(all[i%len(all)]) {
			b.Fatal("a provider is out of service")
		}
	}
}

// Above is like Outage, but considers only the provider's ancestors.
func (v Service) Above(p Provider) (why Outage, out bool) {
	if p.r.parent == 0 {
		return Outage{}, false
	}
	return v.Outage(Provider{v.s, v.s.record(p.r.parent)})
}
