package disk

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/treenode/treenode/cluster/datadir"
	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/cluster/roster"
	"github.com/treenode/treenode/cluster/signal"
)

const (
	// looks is how often a node looks at what its disk has left.
	looks = 250 * time.Millisecond
	// stepAsideEvery is how often a leader without room tries to hand over, slowAsideEvery how
	// often one with a slow disk does.
	stepAsideEvery = time.Second
	slowAsideEvery = 10 * time.Second
)

// Replica is this node's copy, as package replica has it.
type Replica interface {
	State() raft.RaftState
	Servers() ([]raft.Server, error)
	IsSelf(s raft.Server) bool
	Stop(cause error)
	HandTo(ctx context.Context, to raft.Server) error
	Stopped() <-chan struct{}
}

// Config is what a Room works with.
type Config struct {
	Disk
	Replica
	NodeID string
	Self   string // the server's id
	Log    hclog.Logger
	// Ask asks another node, as package roster does.
	Ask func(ctx context.Context, addr string, verb peer.Verb, request any) error
	// Flushes are told how long writes to the log take.
	Flushes *Flushes
}

// Room is what a node knows of the room on its disk.
type Room struct {
	Config
	lack atomic.Pointer[Error] // nil while there is enough
	// elsewhere is whether another voter has room, so that commands may wait for
	// the hand-over.
	elsewhere atomic.Bool
	// space is what there was at the last look; nil where that failed.
	space atomic.Pointer[Space]
	// aside is whether leadership is being handed over for a slow disk.
	aside atomic.Bool
}

var errAside = errors.New("its disk is slow, and it hands leadership over")

// Stats describes the file system of the data directory.
type Stats struct {
	Space
	Known   bool   // it could be looked at
	Reserve uint64 // bytes that have to stay free
	Lacking bool   // there is too little room, and nothing is proposed here
}

// NewRoom makes the Room of a node. Watch looks at the disk.
func NewRoom(c Config) *Room { return &Room{Config: c} }

// Lack is why nothing may be proposed here; nil for nothing. Elsewhere is whether another voter
// has room.
func (r *Room) Lack() (elsewhere bool, lack error) {
	if lack := r.lack.Load(); lack != nil {
		return r.elsewhere.Load(), lack
	}
	if r.aside.Load() {
		return true, errAside
	}
	return false, nil
}

// Stats is what there was at the last look.
func (r *Room) Stats() Stats {
	space := r.space.Load()
	if space == nil {
		return Stats{}
	}
	return Stats{Space: *space, Known: true, Reserve: r.reserve(*space), Lacking: r.lack.Load() != nil}
}

// Watch looks at the disk, and has a leader without room, or whose disk is slow, hand
// over. A follower goes on with what it has: the reserve is for that. A node whose directory
// was deleted stops: it would go on in files that nobody finds again.
func (r *Room) Watch() {
	var tried time.Time
	for range signal.Every(looks, r.Stopped()) {
		if err := datadir.Lost(r.Dir); err != nil {
			r.Stop(err)
			return
		}
		had := r.lack.Load()
		lack := r.look(had != nil)
		r.lack.Store(lack)
		switch {
		case lack != nil && had == nil:
			r.Log.Error("this node takes no writes until there is room on the disk", "cause", lack)
		case lack == nil && had != nil:
			r.Log.Info("there is room on the disk again")
		}
		if r.State() == raft.Leader {
			slow := r.Flushes.Slow() > 0
			if lack != nil && time.Since(tried) >= stepAsideEvery || slow && time.Since(tried) >= slowAsideEvery {
				r.stepAside(slow && lack == nil)
				tried = time.Now()
			}
		}
	}
}

// look is Disk.lack, and remembers what it saw.
func (r *Room) look(had bool) *Error {
	space, err := r.Look(r.Dir)
	if err != nil {
		r.space.Store(nil)
		return nil // a write will tell
	}
	r.space.Store(&space)
	return r.lackIn(space, had)
}

// stepAside hands leadership to a voter that has room. Swift asks for one whose disk is not
// slow, too.
func (r *Room) stepAside(swift bool) {
	to, ok := r.withRoom(swift)
	if r.elsewhere.Store(ok); !ok && swift {
		r.Log.Warn("this node's disk is slow, and no other voter's is better; it goes on leading")
		return
	} else if !ok {
		r.Log.Warn("no other voter has room either; this node goes on leading, for reads")
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), peer.ChangeTimeout)
	defer cancel()
	if swift { // what is on its way to the disk would hold the hand-over up
		r.aside.Store(true)
		defer r.aside.Store(false)
	}
	err := r.HandTo(ctx, to)
	for err != nil && swift && ctx.Err() == nil && r.State() == raft.Leader {
		time.Sleep(looks)
		err = r.HandTo(ctx, to)
	}
	if err != nil {
		r.Log.Warn("leadership could not be handed over, though the disk has too little room or is slow: it is tried again", "to", to.ID, "error", err)
	}
}

// withRoom asks the other voters and returns one that has room; see stepAside.
func (r *Room) withRoom(swift bool) (raft.Server, bool) {
	servers, err := r.Servers()
	if err != nil {
		return raft.Server{}, false
	}
	ctx, cancel := context.WithTimeout(context.Background(), peer.HelloTimeout)
	defer cancel()
	answers := make(chan raft.Server, len(servers))
	asked := 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter || r.IsSelf(s) {
			continue
		}
		asked++
		go func() {
			if r.Ask(ctx, string(s.Address), peer.VerbAdmin, roster.Admin{Op: "room", ID: string(s.ID), Swift: swift}) != nil {
				s.ID = ""
			}
			answers <- s
		}()
	}
	for ; asked > 0; asked-- {
		if s := <-answers; s.ID != "" {
			return s, true
		}
	}
	return raft.Server{}, false
}

// Answer answers a leader that looks for a voter with room.
func (r *Room) Answer(raftID string, swift bool) error {
	if raftID != r.Self {
		return errs.New(errs.Invalid, nil, "this is server %s", r.Self)
	}
	if lack := r.lack.Load(); lack != nil {
		return errs.New(errs.NotReady, lack, "node %s takes no writes", r.NodeID)
	}
	if swift && r.Flushes.Slow() > 0 {
		return errs.New(errs.NotReady, nil, "the disk of node %s is slow", r.NodeID)
	}
	return nil
}

// Trouble is what is wrong with the disk; empty for nothing.
func (r *Room) Trouble() string {
	if lack := r.lack.Load(); lack != nil {
		return lack.Error()
	}
	if took := r.Flushes.Slow(); took > 0 {
		return fmt.Sprintf("the disk of %s is slow: a flush takes %v", r.Dir, took.Round(100*time.Millisecond))
	}
	return ""
}
