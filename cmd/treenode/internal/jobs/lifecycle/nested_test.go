package lifecycle

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/devicelock"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// A nested job waits for another job's GPU, which is then out of service for a minute.
func TestNestedJobOutlastsCordon(t *testing.T) {
	for name, fault := range map[string]func(*box){
		"nothing":       func(*box) {},
		"cordoned GPU":  func(b *box) { b.must(b.admin.Cordon(b.t.Context(), "gpu-1", "repair")) },
		"cordoned host": func(b *box) { b.must(b.admin.Cordon(b.t.Context(), hostUUID, "repair")) },
		"uncordon between two dry runs": func(b *box) {
			b.must(b.admin.Cordon(b.t.Context(), "gpu-1", "repair"))
			var n atomic.Int32
			b.store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
				if strings.Contains(r.URL.RawQuery, wire.ParamDryRun) && n.Add(1) == 3 {
					b.must(b.admin.Uncordon(b.t.Context(), "gpu-1"))
				}
				store.ServeHTTP(w, r)
			})
		},
	} {
		for _, when := range []string{"at the start", "while it waits"} {
			t.Run(name+" "+when, func(t *testing.T) {
				simulate(t, func(t *testing.T, b *box) {
					b.start(named("outer")).awaitState(Running)
					b.must(b.admin.AddTraits(t.Context(), hostUUID, []string{"COMPUTE_NODE"}))
					b.must(b.admin.CreateProvider(t.Context(), wire.CreateProvider{Name: "gpu-1", Parent: hostUUID}))
					b.must(b.admin.SetInventories(t.Context(), "gpu-1", map[string]wire.Inventory{gpu.Class: {Total: 1}}))
					b.must(b.admin.ClaimFound(t.Context(), oneGPU()))
					if when == "at the start" {
						fault(b)
					}
					j := b.start(func(s *runArgs) {
						s.Outer = []string{b.consumer("outer")}
						s.Request.Question.InOne, s.Request.Question.GPUs = "machine", &wire.GPUs{}
					}).awaitState(Waiting)
					time.Sleep(time.Second) // the job repeats its check after each response, which is ten times a second
					if when == "while it waits" {
						fault(b)
					}
					time.Sleep(2 * optionalTimeout)
					select {
					case <-j.done:
						t.Errorf("the job has ended with %v, want it to wait", j.err)
					default:
					}
				})
			})
		}
	}
}

// The enclosing job and another claim have a share each of the only GPU.
func TestNestedJobWaitsForShare(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		b.noLocks = true
		b.must(b.admin.AddTraits(t.Context(), hostUUID, []string{"COMPUTE_NODE"}))
		b.must(b.admin.SetInventories(t.Context(), gpuUUID, map[string]wire.Inventory{gpu.Class: {Total: 1, AllocationRatio: 2}, "CUSTOM_HARDWARE_ID": {Total: 1}}))
		b.start(named("outer")).awaitState(Running)
		b.claimFor(time.Hour)
		outer := []string{b.consumer("outer")}
		nested := func(s *runArgs) {
			s.Outer, s.Request.Name = outer, "inner"
			s.Request.Question.InOne, s.Request.Question.GPUs = "machine", &wire.GPUs{Count: 1}
		}
		j := b.start(nested).awaitState(Waiting)
		b.release("notebook")
		j.awaitState(Running)

		outer = append(outer, b.consumer("inner"))
		hopeless := b.start(func(s *runArgs) { nested(s); s.Request.Name = "" }).awaitState(Done)
		<-hopeless.done
		if !errors.Is(hopeless.err, ErrNestedWait) {
			t.Errorf("inside both shares, got %v, want %v", hopeless.err, ErrNestedWait)
		}
	})
}

// The GPU has a free share, but that is not the claim's.
func TestNestedJobOnTheSameClaimOfASharedGPU(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		b.must(b.admin.PutInventories(t.Context(), gpuUUID, map[string]wire.Inventory{gpu.Class: {Total: 1, AllocationRatio: 2}}))
		b.claimFor(time.Hour)
		b.start(func(s *runArgs) { s.Claim = "notebook" }).awaitState(Running)
		inner := b.start(func(s *runArgs) { s.Claim, s.Outer = "notebook", []string{b.consumer("notebook")} }).awaitState(Done)
		<-inner.done
		if !errors.Is(inner.err, ErrNestedWait) {
			t.Errorf("got %v, want %v", inner.err, ErrNestedWait)
		}
	})
}

// denyExplain acts as a policy that lets a job claim, but not search.
func (b *box) denyExplain() {
	b.store.Always(func(store http.Handler, w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/explain" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		store.ServeHTTP(w, r)
	})
}

// The other GPU is cordoned. The limit has room for the nested job, but not for the enclosing job twice.
func TestNestedJobNearItsLimitWaitsForCordon(t *testing.T) {
	withoutSearch(t, func(t *testing.T, b *box) {
		b.must(b.admin.SetLimit(t.Context(), "vision", gpu.Class, 2))
		b.start(func(s *runArgs) { s.Request.Name, s.Request.Project = "outer", "vision" }).awaitState(Running)
		b.must(b.admin.AddTraits(t.Context(), hostUUID, []string{"COMPUTE_NODE"}))
		b.must(b.admin.CreateProvider(t.Context(), wire.CreateProvider{Name: "gpu-1", Parent: hostUUID}))
		b.must(b.admin.SetInventories(t.Context(), "gpu-1", map[string]wire.Inventory{gpu.Class: {Total: 1}}))
		b.must(b.admin.Cordon(t.Context(), "gpu-1", "repair"))
		b.start(func(s *runArgs) {
			s.Outer, s.Request.Project = []string{b.consumer("outer")}, "vision"
			s.Request.Question.InOne, s.Request.Question.GPUs = "machine", &wire.GPUs{}
		}).awaitWarning("out of service").awaitState(Waiting)
	})
}

// The machine has three CPUs, and each job needs two. The limit has room for both, but not for the outer one twice.
func TestNestedJobNearItsLimitSeesDeadlock(t *testing.T) {
	withoutSearch(t, func(t *testing.T, b *box) {
		b.noLocks = true
		b.must(b.admin.AddTraits(t.Context(), hostUUID, []string{"COMPUTE_NODE"}))
		b.must(b.admin.SetInventories(t.Context(), hostUUID, map[string]wire.Inventory{"VCPU": {Total: 3}}))
		b.must(b.admin.SetLimit(t.Context(), "vision", "VCPU", 5))
		twoCPUs := func(s *runArgs) {
			s.Request.Project = "vision"
			s.Request.Question = wire.Question{Groups: []wire.Group{{Resources: map[string]int64{"VCPU": 2}}}, InOne: "machine"}
		}
		b.start(func(s *runArgs) { twoCPUs(s); s.Request.Name = "outer" }).awaitState(Running)
		inner := b.start(func(s *runArgs) { twoCPUs(s); s.Outer = []string{b.consumer("outer")} }).awaitState(Done)
		<-inner.done
		if !errors.Is(inner.err, ErrNestedWait) {
			t.Errorf("got %v, want %v", inner.err, ErrNestedWait)
		}
	})
}

// withoutSearch runs a test in which only a dry run explains a lack of room beyond a limit.
func withoutSearch(t *testing.T, test func(*testing.T, *box)) {
	simulate(t, func(t *testing.T, b *box) {
		b.denyExplain()
		test(t, b)
	})
}

// The enclosing job, the nested job and another claim need two CPUs each. The wait becomes hopeless below four.
func TestNestedJobFailsOnceItsWaitBecomesHopeless(t *testing.T) {
	for name, allow := range map[string]func(b *box, cpus int64){
		"limit": func(b *box, cpus int64) { b.must(b.admin.SetLimit(b.t.Context(), "vision", "VCPU", cpus)) },
		"room": func(b *box, cpus int64) {
			b.must(b.admin.SetInventories(b.t.Context(), hostUUID, map[string]wire.Inventory{"VCPU": {Total: cpus}}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, b *box) {
				b.noLocks = true
				b.must(b.admin.AddTraits(t.Context(), hostUUID, []string{"COMPUTE_NODE"}))
				b.must(b.admin.SetInventories(t.Context(), hostUUID, map[string]wire.Inventory{"VCPU": {Total: 8}}))
				allow(b, 4)
				start := func(name string, outer ...string) *testJob {
					return b.start(func(s *runArgs) {
						s.Outer, s.Request.Name, s.Request.Project = outer, name, "vision"
						s.Request.Question = wire.Question{Groups: []wire.Group{{Resources: map[string]int64{"VCPU": 2}}}, InOne: "machine"}
					})
				}
				start("outer").awaitState(Running)
				start("other").awaitState(Running)
				inner := start("inner", b.consumer("outer")).awaitState(Waiting)
				time.Sleep(time.Second)
				select {
				case <-inner.done:
					t.Fatalf("with four CPUs, the job has ended with %v, want it to wait", inner.err)
				default:
				}
				allow(b, 3)
				select {
				case <-inner.done:
					if !errors.Is(inner.err, ErrNestedWait) {
						t.Errorf("with three CPUs, got %v, want %v", inner.err, ErrNestedWait)
					}
				case <-time.After(optionalTimeout):
					t.Errorf("with three CPUs, the job still waits, want %v", ErrNestedWait)
				}
			})
		})
	}
}

func TestAttachedJobDoesNotWaitForItsOuterJob(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		b.start(named("outer")).awaitState(Running)
		o := AttachedOptions{Description: dispatchOptions(jobid.New(), nil).Description, Fleet: new(testSubmission), Outer: []string{b.consumer("outer")}}
		o.Wait = time.Second
		inner := b.call(func(ctx context.Context, c *client.Client, _ Machine, events Events) (process.Result, error) {
			return process.Result{}, DispatchAttached(ctx, c, o, events)
		})
		<-inner.done
		if !errors.Is(inner.err, ErrNestedWait) {
			t.Errorf("got %v, want %v", inner.err, ErrNestedWait)
		}
	})
}

func TestCommandIsToldOfAllItsOuterJobs(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		b.noLocks = true
		b.must(b.admin.SetInventories(t.Context(), hostUUID, map[string]wire.Inventory{"VCPU": {Total: 4}}))
		var outer []string
		env := []string{process.OuterVariable + "=stale"}
		for _, name := range []string{"first", "second", "third", "fourth"} {
			j := b.start(func(s *runArgs) {
				s.Outer, s.Env, s.Request.Name = slices.Clone(outer), env, name
				s.Request.Question.Groups = []wire.Group{{Resources: map[string]int64{"VCPU": 1}}}
			}).awaitState(Running)
			env = j.env
			if got, want := process.Getenv(env, process.OuterVariable), strings.Join(outer, ","); got != want {
				t.Errorf("%s job: got the outer jobs %q, want %q", name, got, want)
			}
			outer = append(outer, b.consumer(name))
			if got, want := process.Getenv(env, process.ConsumerVariable), b.consumer(name); got != want {
				t.Errorf("%s job: got the claim %q, want %q", name, got, want)
			}
		}
	})
}

// In the queue, the job would reserve resources until the queue's first response makes it check again.
func TestNestedJobThatCanNeverStartDoesNotEnterTheQueue(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		b.start(named("outer")).awaitState(Running)
		outer := []string{b.consumer("outer")}
		for _, wait := range []time.Duration{-1, time.Hour} {
			o := AttachedOptions{Description: dispatchOptions(jobid.New(), nil).Description, Fleet: new(testSubmission), Outer: outer}
			o.Wait = wait
			attached := b.call(func(ctx context.Context, c *client.Client, _ Machine, events Events) (process.Result, error) {
				return process.Result{}, DispatchAttached(ctx, c, o, events)
			})
			for _, j := range []*testJob{attached, b.start(func(s *runArgs) { s.Outer, s.Wait = outer, wait })} {
				j.wantNoStart()
				if !errors.Is(j.err, ErrNestedWait) || slices.Contains(j.states, Waiting) {
					t.Errorf("with a wait of %v: got %v after the states %v, want %v before any wait", wait, j.err, j.states, ErrNestedWait)
				}
			}
		}
		b.start(func(s *runArgs) { s.Outer, s.Wait = outer, 0 }).wantEnd(process.CodeNoRoom)
	})
}

// Two machines have eight CPUs each. The outer jobs have five CPUs of this one, and one of the other.
func TestNestCountsTheClaimsOfAllOuterJobs(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		cpus := map[string]wire.Inventory{"VCPU": {Total: 8}}
		b.must(b.admin.SetInventories(t.Context(), hostUUID, cpus))
		b.must(b.admin.Populate(t.Context(), client.PopulateProvider{Name: "far", Inventories: cpus}))
		request := func(name, below string, n int64) wire.FindClaim {
			q := wire.Question{Below: below, Groups: []wire.Group{{Resources: map[string]int64{"VCPU": n}}}}
			return wire.FindClaim{Name: name, Project: "vision", ForSeconds: 3600, Question: q}
		}
		nest := Nest{Client: b.admin, Outer: []string{secondGPUUUID}} // the first job has ended
		for _, outer := range []wire.FindClaim{request("a", "box", 3), request("b", "far", 1), request("c", "box", 2)} {
			b.must(b.admin.ClaimFound(t.Context(), outer))
			nest.Outer = append(nest.Outer, b.consumer(outer.Name))
		}
		b.must(b.admin.ClaimFound(t.Context(), request("other", "box", 2)))
		for _, c := range []struct {
			limit, cpus int64
			want        error
		}{{99, 3, nil}, {99, 4, ErrNestedWait}, {8, 2, nil}, {8, 3, ErrNestedWait}, {8, 8, ErrNestedWait}, {8, 9, nil}} {
			b.must(b.admin.SetLimit(t.Context(), "vision", "VCPU", c.limit))
			if err := nest.Check(t.Context(), request("", "box", c.cpus)); !errors.Is(err, c.want) {
				t.Errorf("%d CPUs with a limit of %d: got %v, want %v", c.cpus, c.limit, err, c.want)
			}
		}
	})
}

func TestNestCountsAPoolThatItsMachineShares(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		disk := map[string]wire.Inventory{"DISK_GB": {Total: 3}}
		b.must(b.admin.Populate(t.Context(), client.PopulateProvider{Name: "pool", Traits: []string{"MISC_SHARES_VIA_AGGREGATE"}, Inventories: disk}))
		b.must(b.admin.SetInventories(t.Context(), hostUUID, map[string]wire.Inventory{"VCPU": {Total: 8}}))
		for _, provider := range []string{"pool", hostUUID} {
			b.must(b.admin.SetAggregates(t.Context(), provider, []string{hostUUID}))
		}
		q := wire.Question{Below: hostUUID, Groups: []wire.Group{{Resources: map[string]int64{"VCPU": 1, "DISK_GB": 2}}}}
		b.must(b.admin.ClaimFound(t.Context(), wire.FindClaim{Name: "outer", ForSeconds: 3600, Question: q}))
		nest := Nest{Client: b.admin, Outer: []string{b.consumer("outer")}}
		if err := nest.Check(t.Context(), wire.FindClaim{Question: q}); !errors.Is(err, ErrNestedWait) {
			t.Errorf("got %v, want %v", err, ErrNestedWait)
		}
	})
}

func TestOnlyALockOfAnOuterJobIsADeadlock(t *testing.T) {
	simulate(t, func(t *testing.T, b *box) {
		b.must(b.admin.PutInventories(t.Context(), gpuUUID, map[string]wire.Inventory{gpu.Class: {Total: 1, AllocationRatio: 2}}))
		b.claimFor(time.Hour)
		nest := Nest{Client: b.admin, Outer: []string{b.consumer("notebook")}}
		otherGPU := devicelock.Device{Provider: secondGPUUUID, Amount: 2, Capacity: 2}
		for lock, want := range map[devicelock.Device]error{
			{Provider: gpuUUID, Amount: 1, Capacity: 2}:                nil,
			{Provider: gpuUUID, Amount: 2, Capacity: 2}:                ErrNestedWait,
			{Provider: gpuUUID, Amount: 2, Capacity: 2, Class: "VCPU"}: nil,
		} {
			if err := nest.checkLock(t.Context(), []devicelock.Device{otherGPU, lock}); !errors.Is(err, want) {
				t.Errorf("inside one of two shares, with the busy lock %+v: got %v, want %v", lock, err, want)
			}
		}
	})
}

func TestQueryMustFitBesideTheOuterClaims(t *testing.T) {
	claim := func(class string, amount, total, capacity, maxUnit int64) devicelock.Claimed {
		inventory := wire.InventoryUsage{Total: total, MaxUnit: maxUnit, Capacity: capacity}
		provider := wire.Provider{UUID: class, Inventories: map[string]wire.InventoryUsage{class: inventory}}
		return devicelock.Claimed{Provider: provider, Amounts: map[string]int64{class: amount}}
	}
	for name, c := range map[string]struct {
		claim                 devicelock.Claimed
		below                 string
		avoid, avoided        bool
		moreCPUs, moreDevices int64
	}{
		"some CPUs":            {claim: claim("VCPU", 3, 8, 8, 8), below: "box", avoid: true, moreCPUs: 3},
		"some CPUs, anywhere":  {claim: claim("VCPU", 7, 8, 8, 8), avoid: true},
		"all CPUs, anywhere":   {claim: claim("VCPU", 8, 8, 8, 8), avoid: true, avoided: true},
		"some CPUs, max_unit":  {claim: claim("VCPU", 3, 8, 8, 4), below: "box", avoid: true},
		"all CPUs, max_unit":   {claim: claim("VCPU", 8, 8, 8, 4), below: "box", avoid: true, moreCPUs: 8},
		"another class":        {claim: claim("DISK_GB", 3, 8, 8, 8), below: "box", avoid: true},
		"a GPU":                {claim: claim(gpu.Class, 1, 1, 1, 1), below: "box", avoid: true, avoided: true},
		"a GPU, as an amount":  {claim: claim(gpu.Class, 1, 1, 1, 1), below: "box", moreDevices: 1},
		"one of two shares":    {claim: claim(gpu.Class, 1, 1, 2, 2), below: "box", avoid: true},
		"both shares, amounts": {claim: claim(gpu.Class, 2, 1, 2, 2), below: "box", moreDevices: 1},
	} {
		q := wire.Question{Below: c.below, Groups: []wire.Group{{Resources: map[string]int64{"VCPU": 1, gpu.Class: 1}}}}
		got := queryWithClaims(q, []devicelock.Claimed{c.claim, c.claim}, c.avoid)
		want := map[string]int64{"VCPU": 1 + 2*c.moreCPUs, gpu.Class: 1 + 2*c.moreDevices}
		if !maps.Equal(got.Groups[0].Resources, want) || (len(got.Avoid) == 2) != c.avoided {
			t.Errorf("%s, twice: got %v and avoids %q, want %v and both avoided: %t", name, got.Groups[0].Resources, got.Avoid, want, c.avoided)
		}
		if own := q.Groups[0].Resources; own["VCPU"] != 1 || own[gpu.Class] != 1 {
			t.Errorf("%s: the job's own request has become %v, want it unchanged", name, own)
		}
	}
}
