package precondition

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/client/clienttest"
	"github.com/treenode/treenode/internal/jobrule"
	"github.com/treenode/treenode/transport/wire"
)

// starting is the state of a job whose record waits, although the job has its claim.
const starting = "starting"

type lab struct {
	t      *testing.T
	store  *clienttest.Store
	client *client.Client
}

func inLab(t *testing.T, test func(*lab)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		// Request IDs advance the store's time, and package uuid keeps them rising from one test to the next.
		time.Sleep(time.Until(time.Unix(uuid.Must(uuid.NewV7()).Time().UnixTime())) + time.Second)
		l := &lab{t: t, store: clienttest.InMemory()}
		var err error
		l.client, err = client.New([]string{l.store.URL}, client.WithHTTPClient(&http.Client{Transport: l.store}))
		l.must(err)
		defer l.client.Close()
		box := wire.PopulateProvider{UUID: uuid.NewString(), Name: "box", Inventories: map[string]wire.Inventory{"VCPU": {Total: 64}}}
		l.apply(wire.Op{Populate: &wire.Populate{Providers: []wire.PopulateProvider{box}}})
		test(l)
	})
}

func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *lab) apply(op wire.Op) {
	l.t.Helper()
	_, err := l.client.Txn(l.t.Context(), wire.Txn{Ops: []wire.Op{op}})
	l.must(err)
}

func idOf(n int) string { return fmt.Sprintf("%08d", n) }

// add adds the record of job n in the given state, and returns its ID. A lost job makes all running jobs lost.
func (l *lab) add(n int, login, name, state string) string {
	l.t.Helper()
	spec := wire.JobSpec{ID: idOf(n), Login: login, Name: name}
	consumer := spec.ID + "-0000-4000-8000-000000000000"
	switch state {
	case jobrule.Unknown:
	case wire.JobWaiting:
		l.apply(wire.Op{SubmitJob: &spec})
	case starting, wire.JobRunning, wire.JobLost:
		l.apply(wire.Op{SubmitJob: &spec})
		cpu := wire.Question{Groups: []wire.Group{{Resources: map[string]int64{"VCPU": 1}}}}
		_, err := l.client.ClaimFound(l.t.Context(), wire.FindClaim{Question: cpu, LeaseSeconds: 60, Consumers: []string{consumer}})
		l.must(err)
		if state != starting {
			l.apply(wire.Op{StartJob: &wire.StartJob{Job: spec, Consumer: consumer}})
		}
		if state == wire.JobLost {
			l.must(l.store.EndHolds())
		}
	case wire.JobFailed:
		l.apply(wire.Op{EndJob: &wire.EndJob{Job: spec, State: state, ExitCode: 1}})
	default:
		l.apply(wire.Op{EndJob: &wire.EndJob{Job: spec, State: state, Consumer: consumer}})
	}
	return spec.ID
}

// want checks Ann's decisions. Each is a job's ID, and has a "-" before it if the job is prevented.
func (l *lab) want(when string, jobs []Job, want string) {
	l.t.Helper()
	decisions, err := Decide(l.t.Context(), l.client, wire.JobSelection{User: "ann"}, jobs)
	var got []string
	for _, d := range decisions {
		if d.Prevented != nil {
			d.ID = "-" + d.ID
		}
		got = append(got, d.ID)
	}
	if err != nil || strings.Join(got, " ") != want {
		l.t.Errorf("%s: got the decisions %q and the error %v, want %q", when, got, err, want)
	}
}

// A predecessor can't report its outcome during an outage, whether or not the request outlasts that.
func TestOutageDoesNotCountAgainstPredecessor(t *testing.T) {
	const doubtLeft = 5 * time.Second
	for _, outage := range []time.Duration{2 * doubtLeft, time.Hour} {
		inLab(t, func(l *lab) {
			t, store, c := l.t, l.store, l.client
			jobs := []Job{{ID: "22222222", Deferred: true, After: NewPredecessors([]string{"11111111"})}}
			wantDecisions := func(when string, want int) {
				t.Helper()
				got, err := Decide(t.Context(), c, wire.JobSelection{}, jobs)
				if err != nil || len(got) != want {
					t.Fatalf("%s an outage of %v: got the decisions %v and the error %v, want %d and no error", when, outage, got, err, want)
				}
			}
			doubt := jobrule.DoubtFor(jobrule.Unknown)
			wantDecisions("before", 0)
			time.Sleep(doubt - doubtLeft)

			store.LoseLeader()
			end := time.Now().Add(outage)
			time.AfterFunc(outage, store.Lead)
			if got, err := Decide(t.Context(), c, wire.JobSelection{}, jobs); len(got) > 0 {
				t.Fatalf("during an outage of %v: got the decisions %v and the error %v, want no decision", outage, got, err)
			}
			time.Sleep(time.Until(end))
			wantDecisions("right after", 0)
			time.Sleep(doubt)
			wantDecisions("long after", 1)
		})
	}
}

func TestEachPredecessorMustSucceed(t *testing.T) {
	for state, want := range map[string]struct{ first, last string }{
		wire.JobDone:     {"a b c free", "a b c free"},
		wire.JobWaiting:  {"free", "free"},
		wire.JobRunning:  {"free", "free"},
		wire.JobFailed:   {"-a -b -c free", "-a -b -c free"},
		wire.JobTimeout:  {"-a -b -c free", "-a -b -c free"},
		wire.JobCanceled: {"-a -b -c free", "-a -b -c free"},
		wire.JobLost:     {"free", "-a -b -c free"},
		jobrule.Unknown:  {"free", "-a -b -c free"},
	} {
		inLab(t, func(l *lab) {
			before, id, after := l.add(1, "ann", "", wire.JobDone), l.add(2, "bob", "", state), l.add(3, "ann", "", wire.JobDone)
			shared := NewPredecessors([]string{before, id})
			jobs := []Job{
				{ID: "a", Deferred: true, After: shared},
				{ID: "b", Deferred: true, After: shared},
				{ID: "c", Deferred: true, After: NewPredecessors([]string{id, after})},
				{ID: "queued"},
				{ID: "free", Deferred: true, After: NewPredecessors([]string{after})},
			}
			l.want(state+", at first", jobs, want.first)
			if doubt := jobrule.DoubtFor(state); doubt > 0 {
				time.Sleep(doubt - time.Second)
				l.want(state+", in doubt", jobs, want.first)
			}
			time.Sleep(time.Second)
			l.want(state+", at last", jobs, want.last)
		})
	}
}

func TestDoubtBeginsAnewAfterAPredecessorHasComeBack(t *testing.T) {
	for _, state := range []string{wire.JobLost, jobrule.Unknown} {
		synctest.Test(t, func(t *testing.T) {
			p, missing := NewPredecessors([]string{idOf(1)}), map[string]string{idOf(1): state}
			for round := range 2 {
				p.update(nil) // the predecessor runs
				p.update(missing)
				time.Sleep(jobrule.DoubtFor(state) - time.Second)
				p.update(missing)
				if p.failure != nil {
					t.Errorf("%s, a second before the end of period %d: got %v, want no failure yet", state, round+1, p.failure)
				}
			}
			time.Sleep(time.Second)
			p.update(missing)
			if p.failure == nil {
				t.Errorf("%s, at the end of the period: got no failure, want one", state)
			}
		})
	}
}

func TestMaxRunningCountsTheOwnersActiveJobsOfTheName(t *testing.T) {
	inLab(t, func(l *lab) {
		l.add(1, "ann", "train", wire.JobRunning)
		l.add(2, "ann", "train", starting) // from a waiter on another machine
		l.add(3, "ann", "train", wire.JobDone)
		l.add(4, "ann", "train", wire.JobWaiting) // deferred on another machine
		l.add(5, "bob", "train", wire.JobRunning)
		l.add(6, "ann", "plot", wire.JobRunning)
		pending := NewPredecessors([]string{idOf(1)})
		for limit, want := range map[int]string{4: "d", 5: "a d", 6: "a b d"} {
			l.want(fmt.Sprint("at most ", limit), []Job{
				{ID: "later", Name: "train", Deferred: true, MaxRunning: limit, After: pending},
				{ID: "a", Name: "train", Deferred: true, MaxRunning: limit},
				{ID: "b", Name: "train", Deferred: true, MaxRunning: limit},
				{ID: "c", Name: "train", Deferred: true, MaxRunning: limit},
				{ID: "d", Name: "plot", Deferred: true, MaxRunning: 2},
				{ID: "e", Name: "plot", Deferred: true, MaxRunning: 2},
				{ID: "released", Name: "train"},
				{ID: idOf(1), Name: "train"}, // it has started since the waiter listed it, and counts once
				{ID: "queued", Name: "train"},
			}, want)
		}
	})
}

func TestNoJobIsReleasedIfTheClusterCannotTell(t *testing.T) {
	inLab(t, func(l *lab) {
		l.store.Always(clienttest.Refuse(wire.CodeForbidden))
		for _, j := range []Job{{Name: "train", Deferred: true, MaxRunning: 1}, {Deferred: true, After: NewPredecessors([]string{idOf(1)})}} {
			if got, err := Decide(l.t.Context(), l.client, wire.JobSelection{}, []Job{j}); err == nil || len(got) > 0 {
				l.t.Errorf("%+v: got the decisions %v and the error %v, want only an error", j, got, err)
			}
		}
	})
}

func TestEachPredecessorHasItsOwnPeriodOfDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, doubt := NewPredecessors([]string{"early", "late", "runs"}), jobrule.DoubtFor(wire.JobLost)
		p.update(map[string]string{"early": wire.JobLost})
		time.Sleep(doubt - time.Second)
		p.update(map[string]string{"early": wire.JobLost, "late": wire.JobLost})
		time.Sleep(doubt - time.Second)
		p.discountOutage(time.Second, false)
		p.update(map[string]string{"early": wire.JobDone, "late": wire.JobLost, "runs": wire.JobLost})
		if p.failure != nil || len(p.pending) != 2 {
			t.Errorf("got the failure %v and the pending jobs %v, want no failure and two jobs", p.failure, p.pending)
		}
	})
}
