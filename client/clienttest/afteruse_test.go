package clienttest_test

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
)

const (
	board  = "CUSTOM_BOARD"
	tester = "0190b3a4-0000-7000-8000-000000000001"
)

// lab is a store with two boards and a rack of three slots that need cleaning, and addresses that rest. It counts requests.
type lab struct {
	*client.Client
	t        *testing.T
	store    *clienttest.Store
	requests atomic.Int64
}

func (l *lab) RoundTrip(r *http.Request) (*http.Response, error) {
	l.requests.Add(1)
	return l.store.RoundTrip(r)
}

func inLab(t *testing.T, test func(*testing.T, *lab)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		l := &lab{t: t, store: clienttest.InMemory()}
		var err error
		if l.Client, err = client.New([]string{l.store.URL}, client.WithHTTPClient(&http.Client{Transport: l})); err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		one := map[string]client.Inventory{board: {Total: 1, AfterUse: client.AfterUseClean}}
		l.must(l.Txn(t.Context(), client.Txn{Ops: []client.Op{
			{CreateResourceClass: &client.ResourceClassName{Name: board}}, {CreateTrait: &client.TraitName{Name: "CUSTOM_ARM"}},
		}}))
		l.must(l.Populate(t.Context(),
			client.PopulateProvider{Name: "a", Inventories: one},
			client.PopulateProvider{Name: "shelf", Traits: []string{"CUSTOM_ARM"}}, client.PopulateProvider{Name: "b", Parent: "shelf", Inventories: one},
			client.PopulateProvider{Name: "rack", Inventories: map[string]client.Inventory{board: {IDs: "1-3", AfterUse: client.AfterUseClean}}},
			client.PopulateProvider{Name: "net", Inventories: map[string]client.Inventory{"IPV4_ADDRESS": {IDs: "10.0.0.1", AfterUse: "5m"}}}))
		test(t, l)
	})
}

func (l *lab) must(_ client.Result, err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// use claims boards of a provider for a second.
func (l *lab) use(provider string, boards int64) {
	l.t.Helper()
	l.must(l.Claim(l.t.Context(), client.ConsumerClaim{UUID: tester, Allocations: []client.Allocation{{Provider: provider, Resources: map[string]int64{board: boards}}}}))
	time.Sleep(time.Second)
	l.must(l.Release(l.t.Context(), tester))
}

func dirtyBoard(traits ...string) client.FindClaim {
	return client.FindClaim{Question: client.Question{Groups: []client.Group{{Resources: map[string]int64{board: 1}, Traits: traits}}}}
}

// clean returns the provider and the ids that a cleaner has got, or the code of its error.
func (l *lab) clean(f client.FindClaim, wait time.Duration, succeeds bool) string {
	held, err := l.Hold(l.t.Context(), f, client.HoldOptions{Dirty: true, Wait: wait})
	if err != nil {
		return string(client.CodeOf(err))
	}
	if succeeds {
		held.MarkClean()
	}
	if err := held.Release(l.t.Context()); err != nil {
		l.t.Error(err)
	}
	return held.Chosen().Allocations[0].Name + strings.Join(held.IDs(board), "")
}

func (l *lab) want(what, got, want string) {
	l.t.Helper()
	if got != want {
		l.t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func TestCleanerTakesTheOldestThing(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		l.use("b", 1)
		l.use("rack", 2)
		l.use("a", 1)
		var got []string
		for _, succeeds := range []bool{true, false, true, true, true} {
			got = append(got, l.clean(dirtyBoard(), 0, succeeds))
		}
		l.want("the cleanings", strings.Join(got, " "), "b rack1 rack2 a nothing_fits")
		failed := time.Now()
		l.want("the retry", l.clean(dirtyBoard(), time.Hour, true), "rack1")
		l.want("its delay", time.Since(failed).Round(time.Second).String(), "1m0s")
		l.use("rack", 3)
	})
}

func TestCleanerSelects(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		l.use("a", 1)
		l.use("b", 1)
		l.want("an inherited trait", l.clean(dirtyBoard("CUSTOM_ARM"), 0, true), "b")
		l.must(l.Cordon(t.Context(), "a", "broken"))
		l.want("a cordoned board", l.clean(dirtyBoard(), 0, true), "nothing_fits")
		named := dirtyBoard()
		named.Question.Below, named.Question.InOne = "a", "machine"
		l.want("a cordoned board by name", l.clean(named, 0, true), "a")
	})
}

func TestCleanerRefusesWhatItWouldIgnore(t *testing.T) {
	inLab(t, func(_ *testing.T, l *lab) {
		l.use("a", 1)
		for name, change := range map[string]func(*client.FindClaim){
			"an amount":         func(f *client.FindClaim) { f.Question.Groups[0].Resources[board] = 2 },
			"a second class":    func(f *client.FindClaim) { f.Question.Groups[0].Resources["VCPU"] = 1 },
			"an id":             func(f *client.FindClaim) { f.Question.Groups[0].IDs = map[string][]string{board: {"1"}} },
			"a forbidden trait": func(f *client.FindClaim) { f.Question.Groups[0].Forbidden = []string{"CUSTOM_ARM"} },
			"a preference":      func(f *client.FindClaim) { f.Question.Prefer = "pack" },
			"a level":           func(f *client.FindClaim) { f.Question.InOne = "rack" },
			"a type":            func(f *client.FindClaim) { f.Type = "INSTANCE" },
		} {
			f := dirtyBoard()
			change(&f)
			l.want(name, l.clean(f, 0, true), "invalid")
		}
	})
}

func TestIdleCleanerSendsNothingAndStartsAtOnce(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		got := make(chan string, 1)
		for _, c := range []struct {
			idle time.Duration
			wake func()
		}{
			{time.Hour, func() { l.use("a", 1) }},
			{30 * time.Second, func() { l.must(l.Uncordon(t.Context(), "a")) }},
		} {
			go func() { got <- l.clean(dirtyBoard(), -1, true) }()
			synctest.Wait()
			before := l.requests.Load()
			time.Sleep(c.idle)
			if sent := l.requests.Load() - before; sent != 0 {
				t.Errorf("got %d requests in %v, want none", sent, c.idle)
			}
			c.wake()
			woken := time.Now()
			l.want("the board", <-got, "a")
			if delay := time.Since(woken); delay >= time.Second/2 {
				t.Errorf("got a delay of %v, want almost none", delay)
			}
			if c.idle == time.Hour {
				l.use("a", 1)
				l.must(l.Cordon(t.Context(), "a", "broken"))
			}
		}
	})
}

func TestEndHoldsEndsRests(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		address := client.FindClaim{Question: client.Question{Groups: []client.Group{{Resources: map[string]int64{"IPV4_ADDRESS": 1}}}}, ForSeconds: 60}
		var got []string
		for range 3 {
			_, err := l.ClaimFound(t.Context(), address)
			got = append(got, string(client.CodeOf(err)))
			if err := l.store.EndHolds(); err != nil {
				t.Fatal(err)
			}
		}
		if want := []string{"", "nothing_fits", ""}; !slices.Equal(got, want) {
			t.Errorf("got the codes %q, want %q", got, want)
		}
	})
}

func TestMoveClaimsTakesUnitsAlongUncleaned(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		l.must(l.Claim(t.Context(), client.ConsumerClaim{UUID: tester, Allocations: []client.Allocation{{Provider: "b", Resources: map[string]int64{board: 1}}}}))
		replace := func(tree *client.Tree) error {
			if _, err := tree.NewChild("c", "shelf"); err != nil {
				return err
			}
			return errors.Join(tree.SetInventory("c", map[string]client.Inventory{board: {Total: 1, AfterUse: client.AfterUseClean}}), tree.Remove("b"))
		}
		move := func(_ *client.Tree, claims []client.Consumer) error {
			claims[0].Allocations[0].Provider = "c"
			return nil
		}
		l.must(l.EditTree(t.Context(), "shelf", replace, client.MoveClaims(move), client.IgnoreClaims()))
		l.want("after the move", l.clean(dirtyBoard(), 0, true), "nothing_fits")
		l.must(l.Release(t.Context(), tester))
		l.want("after the release", l.clean(dirtyBoard(), 0, true), "c")
	})
}

func TestMirrorFollowsLeftovers(t *testing.T) {
	inLab(t, func(t *testing.T, l *lab) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		mirror := client.NewMirrorOf(l.Client, client.MirrorOptions{Providers: true, Consumers: true})
		go func() { _ = mirror.Run(ctx) }() // it ends with the context
		synctest.Wait()
		l.must(l.Claim(ctx, client.ConsumerClaim{UUID: tester, Allocations: []client.Allocation{
			{Provider: "rack", Resources: map[string]int64{board: 2}}, {Provider: "net", Resources: map[string]int64{"IPV4_ADDRESS": 1}},
		}}))
		l.must(l.Release(ctx, tester))
		l.clean(dirtyBoard(), 0, false)
		result, err := l.PutInventories(ctx, "a", map[string]client.Inventory{board: {Total: 1, AfterUse: "1h"}})
		l.must(result, errors.Join(err, mirror.Wait(ctx, result.Index)))
		want, err := l.ConsumersOfPage(ctx, client.ConsumerFilter{}, 0, "")
		if got := mirror.Consumers(); err != nil || len(got) != 3 || !reflect.DeepEqual(got, want.Consumers) {
			t.Errorf("got %+v, want the three leftovers %+v; error: %v", got, want.Consumers, err)
		}
		a, _ := mirror.Provider("a")
		l.want("after_use", a.Inventories[board].AfterUse, "1h")
	})
}
