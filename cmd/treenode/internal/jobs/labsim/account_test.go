package labsim

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/transport/wire"
)

// This file has the events that change an account.

const (
	roleUser   = "user"
	roleMember = "member"
	roleAdmin  = "admin"
	roleNone   = "guest" // the policy gives it no rights
)

var projects = []string{"vision", "speech"}

// accessEvents happen beside the other events; see addAccessSteps.
var accessEvents = []event{
	{"remove a user", 2, 2, func(a *action) { a.changeAccount(removeUser) }},
	{"remove a user --release", 2, 2, func(a *action) { a.changeAccount(removeUserAndClaims) }},
	{"new token", 3, 2, func(a *action) { a.changeAccount(newToken) }},
	{"new project", 3, 2, func(a *action) { a.changeAccount(newProject) }},
	{"new roles", 4, 2, func(a *action) { a.changeAccount(newRoles) }},
	{"limit for every user", 1, 3, limitEveryUser},
	{"request repeated by another user", 1, 3, repeatAsAnother},
	{"transactions of a person", 2, 1, sendPersonTransactions},
	{"transactions of an agent", 2, 1, sendAgentTransactions},
}

var tokenFileEvent = event{"another user's token in the file", 1, 1, func(a *action) { a.changeAccount(swapTokenFile) }}

// addAccessSteps adds steps of accessEvents to a plan. They have their own random stream, and take no
// step away from the other events.
func (p *plan) addAccessSteps() {
	const stream = 1 << 16
	r := newRandom(p.seed, stream)
	enabled, end := subset(r, accessEvents), p.steps[len(p.steps)-1].at+time.Second
	for i := range r.Uint64N(8) {
		p.steps = append(p.steps, step{at: between(r, 0, end), event: pick(r, enabled), stream: stream + 1 + i})
	}
	if p.seed%8 == 2 || p.seed%8 == 3 { // one seed for each order of the queue, and none of rareCases
		p.steps = append(p.steps, step{at: between(r, 0, end), event: &tokenFileEvent, stream: stream + 16})
	}
}

// account is what the cluster stores about a person, from one change to the next.
type account struct {
	token, project, role string // all are empty for a removed user
	// The change that made it: its request, its place in the log, and when it was acknowledged.
	requestID string
	index     uint64
	since     time.Time
}

func (c account) mayClaim() bool {
	return c.role == roleUser || c.role == roleMember || c.role == roleAdmin
}
func (c account) mayRead() bool { return c.role == roleUser || c.role == roleAdmin }

// person is a stored user.
type person struct {
	name string
	// token is that of their stored login, which may be out of date.
	token string
	// tokenFile, if not nil, takes the place of the stored login for their jobs.
	tokenFile client.TokenSource
	// accounts are the acknowledged ones, oldest first.
	accounts []account
	// projects are all that they were ever given.
	projects []string
	// hadNoRights is set if they were ever given roleNone.
	hadNoRights bool

	// busy is set while no event may begin to change the account.
	busy bool
	// racing is set if they send requests during the changes of the present event.
	racing bool
	// removing is set while a request removes the user, and releasing if it has --release.
	removing, releasing bool
	// canceling counts the requests that may still cancel all of the user's waiting claims.
	canceling int
	// canceledAll has the periods in which such a request, or a removal of the user, was in flight.
	canceledAll outage
	// changing has the periods in which a request changes the account. barred has the periods in which the stored login may
	// be unable to claim. Each period in barred lasts until the waiting jobs have noticed its end.
	changing, barred outage
	// withoutRights has the periods in which the user may be removed or have roleNone.
	withoutRights outage
	// These count what is in flight.
	requests, watches int
}

func newPerson(name string, first account) *person {
	return &person{name: name, token: first.token, accounts: []account{first}, projects: []string{first.project}}
}

func (p *person) account() account { return p.accounts[len(p.accounts)-1] }

// accountAt returns the account in the state with the given log index.
func (p *person) accountAt(index uint64) (c account) {
	for _, next := range p.accounts {
		if next.index <= index {
			c = next
		}
	}
	return c
}

// withToken returns the person as somebody who always sends that token.
func (p *person) withToken(token string) *person { return &person{name: p.name, token: token} }

// barredSince reports whether the request's token may have been unable to claim at any time after t.
func (r *request) barredSince(t time.Time) bool {
	return r.user.barred.since(t) || r.fixedToken != "" && r.fixedToken != r.user.account().token
}

// currentToken is the job's client.TokenSource.
func (j *labJob) currentToken(ctx context.Context) (token string, _ error) {
	if j.fixedToken != "" {
		return j.fixedToken, nil
	}
	var file client.TokenSource
	j.lab.locked(func() { token, file = j.user.token, j.user.tokenFile })
	if file != nil {
		return file(ctx)
	}
	return token, nil
}

// taggingTransport marks each write with its token, so that the audit tells which token made a change.
type taggingTransport struct {
	next    http.RoundTripper
	sockets *sockets
}

func tagOf(token string) string { return "req-" + uuid.NewSHA1(uuid.Nil, []byte(token)).String() }

// bodyGateKey is the context key of a channel. The body of a request is held until that is closed.
type bodyGateKey struct{}

type gatedBody struct {
	io.ReadCloser
	ctx  context.Context
	gate chan struct{}
}

func (b gatedBody) Read(p []byte) (int, error) {
	select {
	case <-b.gate:
		return b.ReadCloser.Read(p)
	case <-b.ctx.Done():
		return 0, b.ctx.Err()
	}
}

func (t taggingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodGet {
		r = r.Clone(r.Context())
		r.Header.Set("X-Openstack-Request-Id", tagOf(r.Header.Get("X-Auth-Token")))
		if gate, ok := r.Context().Value(bodyGateKey{}).(chan struct{}); ok && r.Body != nil {
			r.Body = gatedBody{r.Body, r.Context(), gate}
		}
	}
	sent := time.Now()
	resp, err := t.next.RoundTrip(r)
	if err == nil && resp.StatusCode == http.StatusOK && r.URL.Path == "/v1/holds/renew" && t.sockets.renewed != nil {
		t.sockets.renewed(sent)
	}
	if err == nil && t.sockets.responded != nil {
		t.sockets.responded()
	}
	return resp, err
}

// changeAccount plays an event for a person, and prefers one who has a job or a claim.
func (a *action) changeAccount(play func(*action, *person)) {
	candidates := slices.Clone(a.people)
	for _, j := range filter(a.jobs, (*labJob).alive) {
		candidates = append(candidates, j.user, j.user)
	}
	for _, c := range filter(a.claims, (*timedClaim).held) {
		candidates = append(candidates, c.user, c.user)
	}
	p := pickIf(a.Rand, candidates, func(p *person) bool { return !p.busy })
	if p != nil {
		a.changeAccountOf(p, play)
	}
}

func (a *action) changeAccountOf(p *person, play func(*action, *person)) {
	p.busy = true
	defer func() { p.busy = false }()
	if a.IntN(2) == 0 && p.account().mayRead() {
		a.background(func() { a.watchAs(p) })
		a.sleep(between(a.Rand, 50*time.Millisecond, 3*time.Second))
	}
	var first *sentRequest
	if p.racing = a.IntN(4) > 0; p.racing { // otherwise the person may have no claim at all
		first = a.claimSeat(p)
	}
	play(a, p)
	a.repeatAs(p, first)
}

// background runs f beside the step. The history waits for it.
func (l *lab) background(f func()) {
	l.steps++
	l.spawn(func() {
		f()
		l.steps--
	})
}

// happensTo is like happens, but counts only what the person has in flight.
func (a *action) happensTo(p *person, what string) {
	line := a.stamp("%s: %s, %s in %s: %s", a.name, p.name, p.account().role, p.account().project, what)
	a.recordStep(line)
	// A removal has already marked the user's waiting claims as cancelled, and the user's claims as released.
	waits := func(j *labJob) bool {
		return j.user == p && j.alive() && j.state == lifecycle.Waiting && !j.queued.IsZero()
	}
	lasts := func(c *timedClaim) bool {
		return c.user == p && c.claimIn(a.journal.latest().facts) != nil
	}
	for kind, met := range map[string]bool{
		"job":    slices.ContainsFunc(a.jobs, func(j *labJob) bool { return j.user == p && j.running() }),
		"queued": slices.ContainsFunc(a.jobs, waits),
		"claim":  slices.ContainsFunc(a.claims, lasts),
		"watch":  p.watches > 0, "request": p.requests > 0,
	} {
		if met {
			a.counts[meeting(a.name, kind)]++
		}
	}
}

// accountRequest sends a change of an account, and returns the new token, if it makes one.
type accountRequest func(context.Context, *client.Client) (token string, err error)

// store changes an account while requests of the person are in flight. It repeats the change until it is
// acknowledged, so that its place in the log is known.
func (a *action) store(p *person, what string, next account, send accountRequest) {
	defer a.accountChanges.begin()()
	for a.restoring && a.sleep(time.Second) { //nolint:revive // the condition waits
	}
	defer p.changing.begin()()
	if next.project != "" {
		p.projects = append(p.projects, next.project)
	}
	acknowledged := a.race(p)
	a.happensTo(p, what)
	var err error
	next.requestID, err = client.NewRequestID()
	must(err)
	s := a.newSockets(desk)
	defer s.close()
	c := a.connect(s, a.admin.token)
	for {
		var token string
		a.unlocked(func() { token, err = send(client.WithRequestID(a.ctx, next.requestID), c) })
		if token != "" {
			next.token = token
		}
		if client.IsRejected(err) {
			a.fail(durable, "the account of %s cannot be changed: %v", p.name, err)
		}
		if err == nil || !a.sleep(time.Second) {
			break
		}
	}
	next.index, next.since = c.Index(), time.Now()
	p.accounts = append(p.accounts, next)
	a.logf("%s is %q in %q from index %d", p.name, next.role, next.project, next.index)
	acknowledged()
}

// race sends requests with the person's present token around a change of their account: one whose body
// is held until after the change, one at about the same moment, and a write and a read as soon as it is
// acknowledged, which a follower may get before the change. checkAudit judges the writes.
func (a *action) race(p *person) (acknowledged func()) {
	if p.account().token == "" || !p.racing {
		return func() {}
	}
	sender, gate := p.withToken(p.account().token), make(chan struct{})
	write := func(after time.Duration, held bool) {
		txn, n := newSeat(), pick(a.Rand, a.members())
		if p.account().role == roleAdmin && a.IntN(2) == 0 {
			limit := a.Int64N(1000)
			txn.Ops = []wire.Op{{SetLimit: &wire.SetLimit{Project: "nobody", ResourceClass: seatClass, Limit: &limit}}}
		}
		a.background(func() {
			a.sleep(after)
			p.requests++
			err := a.command(sender, func(ctx context.Context, c *client.Client) error {
				if held {
					ctx = context.WithValue(ctx, bodyGateKey{}, gate)
				}
				_, err := c.Txn(ctx, txn)
				return err
			}, n)
			p.requests--
			a.logf("request of %s to %s, held: %t: %v", p.name, n.name, held, err)
		})
	}
	if a.IntN(2) == 0 {
		write(0, true)
		a.sleep(20 * time.Millisecond)
	}
	write(between(a.Rand, 0, 8*time.Millisecond), false)
	return func() {
		close(gate)
		write(0, false)
		n := pick(a.Rand, a.members())
		a.background(func() { a.checkRead(p, sender.token, n) })
	}
}

// whileBarred runs f, during which the person's stored login may be unable to claim.
func (a *action) whileBarred(p *person, f func()) {
	end := p.barred.begin()
	f()
	// A waiting job tries its token again after an eighth of the time for which it has failed.
	pause := atOnce + time.Second + time.Since(p.barred.began)/8
	a.background(func() {
		for a.sleep(pause) && a.faults.since(time.Now().Add(-pause)) { //nolint:revive // a node may not have heard of the change
		}
		end()
	})
}

// aWhile waits for no time, or for up to three leases.
func (a *action) aWhile() { a.sleep(time.Duration(min(1, a.IntN(3))) * between(a.Rand, 0, 3*lease)) }

func newToken(a *action, p *person) {
	a.whileBarred(p, func() {
		a.replaceToken(p)
		a.aWhile()
		a.logIn(p)
	})
}

// swapTokenFile gives the person's jobs a token file, which has the token of somebody without rights over them for a while. The
// jobs must keep their own token, even if that is replaced before or after the swap. The audit shows whose token they have used.
func swapTokenFile(a *action, p *person) {
	other := pickIf(a.Rand, a.people, func(o *person) bool { return !o.busy && o.account().mayClaim() && o.account().role != roleAdmin })
	if other == nil {
		return
	}
	other.busy = true
	defer func() { other.busy = false }()
	inFile, isKnown := p.token, false
	token := remote.NewJobToken(remote.Job{Token: p.token}, func(token string) (owner wire.Identity, err error) {
		a.locked(func() {
			err = a.command(p.withToken(token), func(ctx context.Context, c *client.Client) (err error) {
				owner, err = c.WhoAmI(ctx)
				return err
			})
			isKnown = isKnown || err == nil
		})
		return owner, err
	})
	var source client.TokenSource
	a.unlocked(func() {
		token.LearnUser()
		source = token.Source(func() (content string) {
			a.locked(func() { content = inFile })
			return content
		})
	})
	if !isKnown { // the jobs would have learned their user when they began
		return
	}
	p.tokenFile = source
	defer func() { p.tokenFile = nil }()
	swap := func() {
		inFile = other.token
		a.happensTo(p, "the token of "+other.name)
		a.aWhile()
	}
	checkKept := func() {
		var got string
		a.unlocked(func() { got, _ = source(a.ctx) }) // it returns no errors
		if got != p.token {
			a.fail(authorized, "the jobs of %s have given up their token after their file got that of %s", p.name, other.name)
		}
	}
	order := a.IntN(3)
	if order > 0 {
		swap()
		checkKept()
	}
	if order < 2 {
		a.whileBarred(p, func() {
			a.replaceToken(p)
			swap()
			checkKept()
			p.tokenFile = nil
			a.logIn(p)
		})
	}
}

func (a *action) replaceToken(p *person) {
	a.store(p, "replace the token", p.account(), func(ctx context.Context, c *client.Client) (string, error) {
		return c.IssueToken(ctx, p.name, "")
	})
}

func (a *action) logIn(p *person) {
	p.token = cmp.Or(p.account().token, p.token) // a history that has failed may have cut the change short
	a.logf("%s logs in", p.name)
}

func (a *action) update(p *person, project, role string) {
	a.store(p, "to "+role+" in "+project, account{token: p.account().token, project: project, role: role},
		func(ctx context.Context, c *client.Client) (string, error) {
			_, err := c.UpdateUser(ctx, p.name, project, []string{role})
			return "", err
		})
}

func another(a *action, from []string, old string) string {
	return pick(a.Rand, filter(from, func(s string) bool { return s != old }))
}

var claimingRoles = []string{roleUser, roleMember, roleAdmin}

func newProject(a *action, p *person) {
	a.update(p, another(a, projects, p.account().project), p.account().role)
}

func newRoles(a *action, p *person) {
	old := p.account()
	if a.IntN(3) > 0 {
		a.update(p, old.project, another(a, claimingRoles, old.role))
		return
	}
	a.whileBarred(p, func() {
		defer p.withoutRights.begin()()
		p.hadNoRights = true
		a.update(p, old.project, roleNone)
		a.aWhile()
		a.update(p, old.project, pick(a.Rand, claimingRoles))
	})
}

func removeUser(a *action, p *person) {
	// An administrator may well release a job first, and remove its user before the job has heard of that.
	if j := pickIf(a.Rand, a.jobs, func(j *labJob) bool { return j.user == p && j.running() && j.claim == nil }); j != nil && a.IntN(4) == 0 {
		a.release(a.admin, &j.request, j.consumer)
	}
	a.remove(p, false)
}

func removeUserAndClaims(a *action, p *person) { a.remove(p, true) }

// remove removes a user, and later adds the name again.
func (a *action) remove(p *person, release bool) {
	// mark records what the removal may hit, and returns the claims that exist for certain.
	mark := func() (existing []*request) {
		for _, j := range filter(a.jobs, func(j *labJob) bool { return j.user == p && j.alive() }) {
			j.canceled = j.canceled || !j.running()
			latest := a.journal.latest()
			stored := latest.claims[j.consumer] != nil || latest.expired[j.consumer] != nil
			leftNothing := !stored && (j.wasOverdue || j.lost)
			if !leftNothing && j.running() && j.claim == nil && !j.restored() && !j.released {
				existing = append(existing, &j.request)
			}
			j.released = j.released || release
		}
		for _, c := range filter(a.claims, func(c *timedClaim) bool { return c.user == p }) {
			if c.held() && c.submitted.After(a.restoredAt) {
				existing = append(existing, &c.request)
			}
			c.canceled = c.canceled || c.asking
			c.released = c.released || release
		}
		return existing
	}
	a.whileBarred(p, func() {
		defer p.withoutRights.begin()()
		existing, sent := mark(), time.Now()
		p.removing, p.releasing = true, release
		endRemoval := p.canceledAll.begin()
		var result wire.Result
		a.store(p, "remove", account{}, func(ctx context.Context, c *client.Client) (_ string, err error) {
			result, err = c.RemoveUser(ctx, p.name, release)
			return "", err
		})
		p.removing, p.releasing = false, false
		endRemoval()
		mark()
		for _, r := range existing {
			if release && !r.isAmong(result.Unowned) { // it must release each claim, or say that it cannot
				r.releasedAt = sent
			}
		}
		a.aWhile()
		next := account{project: pick(a.Rand, projects), role: pick(a.Rand, claimingRoles)}
		a.store(p, "add again", next, func(ctx context.Context, c *client.Client) (string, error) {
			return c.AddUser(ctx, client.NewUser{Name: p.name, Project: next.project, Roles: []string{next.role}})
		})
		a.logIn(p)
	})
}

// sentRequest is a write that was acknowledged.
type sentRequest struct {
	txn    wire.Txn
	user   *person
	result wire.Result
	sent   time.Time
}

// claimSeat makes a claim that disturbs no job. It returns nil if that fails.
func (a *action) claimSeat(p *person) *sentRequest {
	r := &sentRequest{txn: newSeat(), user: p, sent: time.Now()}
	if a.command(p, func(ctx context.Context, c *client.Client) (err error) {
		r.result, err = c.Txn(ctx, r.txn)
		return err
	}) != nil {
		return nil
	}
	return r
}

// repeatAs repeats a request with its ID. Its user must get the first response, whatever their token,
// project and role are now. Anybody else must be refused.
func (a *action) repeatAs(p *person, r *sentRequest) {
	if r == nil {
		return
	}
	var again wire.Result
	sent, mayClaim := time.Now(), p.account().mayClaim() && p.token == p.account().token
	err := a.command(p, func(ctx context.Context, c *client.Client) (err error) {
		again, err = c.Txn(client.WithRequestID(ctx, r.result.RequestID), r.txn)
		return err
	})
	a.logf("%s repeats a request of %s: %v", p.name, r.user.name, err)
	switch {
	case a.restoredAt.After(r.sent), err != nil && !client.IsRejected(err), p.mayLookBarred(err):
	case client.CodeOf(err) == wire.CodeRequestIDExpired && (!a.timeSteadySince(a.start) || time.Since(r.sent) > 5*time.Minute):
	case p != r.user && err == nil:
		a.fail(authorized, "%s has repeated a request of %s, and got %+v; want a rejection", p.name, r.user.name, again)
	case p == r.user && mayClaim && !p.changing.since(sent) && (err != nil || !again.Replayed || again.Index != r.result.Index):
		a.fail(durable, "%s has repeated a request, and got %+v, %v; want the response of index %d", p.name, again, err, r.result.Index)
	default:
		a.counts[countRepeated]++
	}
}

func repeatAsAnother(a *action) {
	p := pick(a.Rand, a.people)
	other := pickIf(a.Rand, append([]*person{a.admin}, a.people...), func(o *person) bool { return o != p })
	a.happens("%s, by %s", p.name, other.name)
	a.repeatAs(other, a.claimSeat(p))
}
