package statictoken

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/sync/singleflight"

	"github.com/treenode/treenode/internal/memlimit"
	"github.com/treenode/treenode/internal/reloader"
	"github.com/treenode/treenode/transport/auth"
)

const (
	// maxVerified and maxRejected are the sizes of the caches of valid and invalid tokens.
	maxVerified = 4096
	maxRejected = 4096
	// maxConcurrentHashes limits the memory used for hashing. A node needs memoryPerHash for each beyond the first.
	// maxWaiting limits the verifications that are running or queued.
	maxConcurrentHashes = 2
	memoryPerHash       = 256 << 20
	maxWaiting          = 64
	// reloadInterval is how often requests check the file for changes, unless its reloader is watched.
	reloadInterval = time.Second
)

// Authenticator verifies tokens against a file. Create one with Open. It is safe for concurrent use.
type Authenticator struct {
	path           string
	idAttempts     *auth.Attempts // limits attempts with unknown IDs
	secretAttempts *auth.Attempts // limits attempts with a known ID and a wrong secret
	log            hclog.Logger
	now            func() time.Time
	digest         *auth.Digester
	hashSlots      chan struct{}
	waiting        atomic.Int64
	hashCount      atomic.Int64 // for tests
	// formerlyValid holds tokens that were verified against an earlier version of the file.
	formerlyValid *lru.Cache[auth.Digest, struct{}]

	reloader *reloader.Reloader
	file     atomic.Pointer[tokenFile]

	mu        sync.Mutex
	lastCheck time.Time
}

// tokenFile is one version of the token file. The caches and the running verifications belong to that
// version, so that no result outlives a change to the file.
type tokenFile struct {
	entries  map[string]*entry
	verified *lru.Cache[auth.Digest, *entry]
	rejected *lru.Cache[auth.Digest, struct{}]
	inFlight singleflight.Group
}

// Open loads the token file at path. attempts may be nil. If an entry is invalid, the error names it.
func Open(path string, attempts *auth.Attempts, log hclog.Logger) (*Authenticator, error) {
	return open(path, attempts, log, time.Now)
}

func open(path string, attempts *auth.Attempts, log hclog.Logger, now func() time.Time) (*Authenticator, error) {
	if log == nil {
		log = hclog.NewNullLogger()
	}
	a := &Authenticator{
		path: path, idAttempts: attempts, secretAttempts: attempts.NewSeparate(), log: log, now: now, digest: auth.NewDigester(), lastCheck: now(),
		hashSlots: make(chan struct{}, 1+memlimit.Share(memoryPerHash, maxConcurrentHashes-1)),
	}
	var err error
	a.formerlyValid, err = lru.New[auth.Digest, struct{}](maxVerified)
	if err != nil {
		return nil, err
	}
	a.reloader = &reloader.Reloader{Name: "tokens", Read: a.read, Report: a.logReload, AccessFile: path, Revoke: func() error { return a.use(nil) }}
	if err := a.reloader.Load(); err != nil {
		return nil, err
	}
	return a, nil
}

// Reloader returns the reloader of the token file. While it is watched, no request reads the file.
func (a *Authenticator) Reloader() *reloader.Reloader { return a.reloader }

func (a *Authenticator) read() (reloader.Version, error) {
	text, err := auth.ReadPrivate(a.path, maxFileBytes)
	return reloader.Version{Content: text, Apply: func() error { return a.apply(text) }}, err
}

func (a *Authenticator) apply(text []byte) error {
	entries, err := parse(a.path, text)
	if err != nil {
		return err
	}
	return a.use(entries)
}

// use replaces the valid tokens.
func (a *Authenticator) use(entries map[string]*entry) error {
	verified, err := lru.New[auth.Digest, *entry](maxVerified)
	if err != nil {
		return err
	}
	rejected, err := lru.New[auth.Digest, struct{}](maxRejected)
	if err != nil {
		return err
	}
	if previous := a.file.Load(); previous != nil {
		for _, key := range previous.verified.Keys() {
			a.formerlyValid.Add(key, struct{}{})
		}
	}
	a.file.Store(&tokenFile{entries: entries, verified: verified, rejected: rejected})
	return nil
}

func (a *Authenticator) logReload(reloaded bool, err error) {
	switch {
	case errors.Is(err, reloader.ErrDeleted):
		a.log.Error("revoked all tokens of the token file", "error", err)
	case err != nil:
		a.log.Error("cannot read the token file; the previous tokens stay valid", "error", err)
	case reloaded:
		a.log.Info("reloaded the token file", "tokens", len(a.file.Load().entries))
	}
}

// current returns the token file. If nothing watches the file, current first reloads it when that is due.
func (a *Authenticator) current() *tokenFile {
	if a.reloader.Watched() {
		return a.file.Load()
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if now := a.now(); now.Sub(a.lastCheck) >= reloadInterval {
		a.lastCheck = now
		_, _ = a.reloader.Poll(true) // logReload gets the results
	}
	return a.file.Load()
}

var (
	errInvalid = errors.New("invalid token")
	// errWrongSecret is errInvalid for a token whose ID exists.
	errWrongSecret = fmt.Errorf("%w: its secret is wrong", errInvalid)
	// errNoLongerValid is errInvalid for an expired or removed token. It does not count as a guess.
	errNoLongerValid = fmt.Errorf("%w: it has expired or was removed", errInvalid)
)

// Authenticate implements auth.Authenticator.
func (a *Authenticator) Authenticate(r *http.Request) (auth.Identity, error) {
	e, err := a.lookUp(r)
	if err == nil && !e.expires.IsZero() && !a.now().Before(e.expires) {
		err = errNoLongerValid
	}
	switch {
	case errors.Is(err, errInvalid):
		limiter := a.idAttempts
		if errors.Is(err, errWrongSecret) {
			limiter = a.secretAttempts
		}
		if !errors.Is(err, errNoLongerValid) && limiter.Failed(r, auth.Token(r)) {
			a.log.Warn("rejected a request with an invalid token", "from", r.RemoteAddr)
		}
		return auth.Identity{}, auth.Unauthenticated("a valid token is needed", `Bearer realm="treenode"`)
	case err != nil:
		return auth.Identity{}, err
	}
	id := e.identity
	id.Expires = e.expires
	return id, nil
}

func (a *Authenticator) lookUp(r *http.Request) (*entry, error) {
	token := auth.Token(r)
	id, ok := parseID(token)
	if !ok {
		return nil, errInvalid
	}
	f, key := a.current(), a.digest.Of(token)
	if e, ok := f.verified.Get(key); ok {
		return e, nil
	}
	e := f.entries[id]
	// Unknown IDs have their own limiter, so that a client guessing IDs does not lock out a valid,
	// uncached token from the same address.
	if e == nil {
		if a.formerlyValid.Contains(key) {
			return nil, errNoLongerValid
		}
		if err := a.idAttempts.Begin(r); err != nil {
			return nil, err
		}
		return nil, errInvalid
	}
	if f.rejected.Contains(key) {
		return nil, errWrongSecret
	}
	if err := a.secretAttempts.Begin(r); err != nil {
		return nil, err
	}
	done := f.inFlight.DoChan(string(key[:]), func() (any, error) {
		ok, err := a.verify(e, token)
		switch {
		case ok:
			f.verified.Add(key, e)
		case err == nil:
			f.rejected.Add(key, struct{}{})
		}
		return ok, err
	})
	busy := &auth.Error{Status: http.StatusServiceUnavailable, Message: "too many tokens are being verified", RetryAfter: time.Second}
	select {
	case <-r.Context().Done():
		busy.Err = r.Context().Err()
		return nil, busy
	case res := <-done:
		switch ok, isBool := res.Val.(bool); {
		case res.Err != nil:
			busy.Err = res.Err
			return nil, busy
		case !isBool || !ok:
			return nil, errWrongSecret
		}
		return e, nil
	}
}

var errQueueFull = errors.New("too many tokens are waiting to be verified")

// verify waits for a hash slot and reports whether token matches e.
func (a *Authenticator) verify(e *entry, token string) (bool, error) {
	if a.waiting.Add(1) > maxWaiting {
		a.waiting.Add(-1)
		return false, errQueueFull
	}
	defer a.waiting.Add(-1)
	a.hashSlots <- struct{}{} // no timeout needed: every hash finishes
	defer func() { <-a.hashSlots }()
	a.hashCount.Add(1)
	return e.hash.matches(token), nil
}

// HasUser reports whether the file has a token for the user.
func (a *Authenticator) HasUser(name string) bool {
	for _, e := range a.current().entries {
		if e.identity.User == name {
			return true
		}
	}
	return false
}

// Names returns the users and the projects of the file's tokens, sorted.
func (a *Authenticator) Names() (users, projects []string) {
	for _, e := range a.current().entries {
		users, projects = append(users, e.identity.User), append(projects, e.identity.Project)
	}
	slices.Sort(users)
	slices.Sort(projects)
	return slices.Compact(users), slices.Compact(projects)
}
