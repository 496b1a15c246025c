package waiter

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/treenode/treenode/cluster/wholefile"
	"github.com/treenode/treenode/cmd/treenode/internal/submit"
	"github.com/treenode/treenode/internal/handover"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// This file stores orders.

const (
	// orderFormat is the version of an order's file. A waiter leaves later ones alone.
	orderFormat = 1
	orderSuffix = ".json"
	endedDir    = "ended"
	keepEnded   = 30 * 24 * time.Hour
)

// Order is all that a waiter needs to wait for a job and to start it.
type Order struct {
	Format int
	Job    submit.Order
	// Request has the job's latest ticket. It and the next fields are as in lifecycle.Spec.
	Request              wire.FindClaim
	Details              *wire.ConsumerDetails
	Wait                 time.Duration
	Recorded, FixedToken bool

	Connection Connection
	Self       submit.Identity
	// Area is the result of submit.AreaOf for the job's directory.
	Area    string
	Scripts []Script

	// The waiter sets the other fields.

	Machines []submit.Machine
	// Submitted is when the waiter got the job. Wait counts from Queued, which is zero while the job is parked.
	Submitted, Queued time.Time
	// Offer is the latest offer, until it is known not to be taken.
	Offer *handover.Offer
	// OfferedSize is the size of the log at that offer.
	OfferedSize int64 `json:",omitempty"`
	// Hindrance says why the job can start on no machine for now, or why the waiter has given it up.
	Hindrance string
}

// Dir is the directory of a user's waiter on this machine.
type Dir string

// dirs returns the usual Dir, which is "" for a user without a home, and the one for such a user.
func dirs() (inHome, fallback Dir) {
	host, _ := os.Hostname()
	host = strings.ReplaceAll(host, "/", "_")
	if host == "" || host[0] == '.' {
		host = "_" + host
	}
	if home := os.Getenv("HOME"); filepath.IsAbs(home) && isOwn(os.Stat(home)) { //nolint:gosec // the user's own home
		inHome = Dir(filepath.Join(home, ".local/state/treenode", host))
	}
	return inHome, Dir(filepath.Join("/var/tmp", "treenode-"+strconv.Itoa(os.Getuid()), host))
}

// isOwn reports whether a result of os.Stat is a directory of this user.
func isOwn(info fs.FileInfo, err error) bool {
	return err == nil && info.IsDir() && ownerOf(info) == os.Getuid()
}

func ownerOf(info fs.FileInfo) int {
	return int(info.Sys().(*syscall.Stat_t).Uid) //nolint:errcheck // on every Unix
}

// isPrivate reports whether nobody else can change the directory, or replace it. Orders are commands.
func (d Dir) isPrivate() bool {
	for _, path := range []string{filepath.Dir(string(d)), string(d)} {
		if info, err := os.Lstat(path); !isOwn(info, err) || info.Mode().Perm()&0o022 != 0 {
			return false
		}
	}
	return d != ""
}

// openDir returns the Dir for a new job, which it creates if necessary.
func openDir() (Dir, error) {
	inHome, fallback := dirs()
	if inHome != "" && os.MkdirAll(string(inHome), 0o700) == nil && inHome.isPrivate() {
		return inHome, nil
	}
	if err := os.MkdirAll(string(fallback), 0o700); err != nil || !fallback.isPrivate() {
		return "", fmt.Errorf("the job cannot be stored: neither ~/.local/state/treenode nor %s is a directory in which only you can write", filepath.Dir(string(fallback)))
	}
	return fallback, nil
}

func (d Dir) path(name ...string) string {
	return filepath.Join(append([]string{string(d)}, name...)...)
}

// ids returns the IDs of the jobs that wait.
func (d Dir) ids() (ids []string, _ error) {
	entries, err := os.ReadDir(string(d))
	for _, e := range entries {
		if id, ok := strings.CutSuffix(e.Name(), orderSuffix); ok && jobid.Valid(id) {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// errUnknownOrder is wrapped by the error for a file that this program does not understand.
var errUnknownOrder = errors.New("it is damaged, or from a later version")

func readOrder(path string) (*Order, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var o Order
	// The error of Unmarshal may quote a secret.
	if json.Unmarshal(text, &o) != nil || o.Format != orderFormat || o.Job.ID+orderSuffix != filepath.Base(path) {
		return nil, fmt.Errorf("cannot read the order %s: %w", path, errUnknownOrder)
	}
	return &o, nil
}

func (d Dir) load(id string) (*Order, error) {
	defer submit.UseFiles(string(d))()
	return readOrder(d.path(id + orderSuffix))
}

// save stores an order durably.
func (d Dir) save(o *Order) error {
	defer submit.UseFiles(string(d))()
	text, err := json.Marshal(o)
	if err == nil {
		err = wholefile.Write(d.path(o.Job.ID+orderSuffix), text)
	}
	if err != nil {
		return fmt.Errorf("cannot store the job: %w", err)
	}
	return nil
}

// retire removes the order of a job that no longer waits, and keeps a copy without secrets. An order that a crash or
// an error leaves behind is harmless: the next waiter finds that the job has started or ended.
func (d Dir) retire(o Order) {
	defer submit.UseFiles(string(d))()
	o.Job.Env, o.Connection.Env = nil, nil
	o.Request.Ticket = ""
	o.Offer = nil
	name := o.Job.ID + orderSuffix
	if text, err := json.Marshal(o); err == nil && os.MkdirAll(d.path(endedDir), 0o700) == nil {
		_ = os.WriteFile(d.path(endedDir, name), text, 0o600)
	}
	_ = os.Remove(d.path(name))
}

// prune removes old copies. It reads their directory at most once a day, and then repeats what has failed.
func (d Dir) prune() {
	stamp := d.path(endedDir, "pruned")
	if info, err := os.Stat(stamp); err == nil && time.Since(info.ModTime()).Abs() < 24*time.Hour {
		return
	}
	entries, _ := os.ReadDir(d.path(endedDir))
	for _, e := range entries {
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > keepEnded {
			_ = os.Remove(d.path(endedDir, e.Name()))
		}
	}
	_ = os.WriteFile(stamp, nil, 0o600)
}

// Orders finds the user's orders, also those of other machines that share the home.
type Orders struct{ dirs []Dir }

// OpenOrders returns the orders that this machine can read.
func OpenOrders() Orders {
	var all Orders
	inHome, fallback := dirs()
	if inHome != "" {
		parent := filepath.Dir(string(inHome))
		entries, _ := os.ReadDir(parent) // the user may never have submitted a job
		for _, e := range entries {
			all.dirs = append(all.dirs, Dir(filepath.Join(parent, e.Name())))
		}
	}
	if fallback.isPrivate() {
		all.dirs = append(all.dirs, fallback)
	}
	return all
}

// Find returns the order of one of the user's jobs, or nil.
func (all Orders) Find(j *wire.Job) *Order {
	if !jobid.Valid(j.ID) || j.Log == "" {
		return nil
	}
	for _, d := range all.dirs {
		for _, sub := range []string{"", endedDir} {
			if o, err := readOrder(d.path(sub, j.ID+orderSuffix)); err == nil {
				return o
			}
		}
	}
	return nil
}
