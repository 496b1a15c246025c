package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// inspectTimeout limits the inspection of one data directory. Some logs reach 100 MB.
const inspectTimeout = 2 * time.Minute

// inspection is the part of the output of "treenode inspect" that is checked.
type inspection struct {
	State *struct {
		Index     uint64 `json:"index"`
		Digest    string `json:"digest"`
		Violation string `json:"violation"`
	} `json:"state"`
	Contradictions []string `json:"contradictions"`
	Damage         []string `json:"damage"`
}

// directories kills all nodes and inspects their data. Each directory must replay to the consistent
// state that the nodes last reported, which shows that acknowledged writes are on every disk and not
// only in memory.
func (r *run) directories(ctx context.Context, p *report) error {
	if err := r.fleet.Kill(r.fleet.Members()...); err != nil {
		return err
	}
	for _, n := range r.fleet.Members() {
		i, err := r.inspect(ctx, r.fleet.DataDir(n))
		if err != nil {
			return fmt.Errorf("%s: %w", r.fleet.Name(n), err)
		}
		p.directory(r.fleet.Name(n), i, r.finalDigest, r.corrupts())
	}
	return nil
}

// directory checks one directory. Injected corruption that the node has not read since is reported, but
// is not a finding.
func (p *report) directory(name string, i inspection, shown wire.Digest, damaged bool) {
	for _, text := range i.Contradictions {
		p.addFinding("directory is inconsistent", name+": "+text)
	}
	for _, text := range i.Damage {
		if damaged {
			p.Unread = append(p.Unread, name+": "+text)
		} else {
			p.addFinding("directory is corrupt", name+": "+text)
		}
	}
	switch s := i.State; {
	case s == nil && damaged && len(i.Damage) > 0:
	case s == nil:
		p.addFinding("directory cannot be replayed", name)
	case s.Violation != "":
		p.addFinding("state breaks an invariant", name+": "+s.Violation)
	case damaged && len(i.Damage) > 0 && s.Index < shown.Index: // replay stops at the corruption
	case s.Index < shown.Index:
		p.addFinding("acknowledged change not on disk", fmt.Sprintf("%s: the directory replays to index %d, the node was at %d", name, s.Index, shown.Index))
	case s.Digest != shown.Digest:
		// The clients have stopped, so any later entries are internal.
		p.addFinding("directory differs", fmt.Sprintf("%s: the directory replays to digest %s at index %d, the nodes showed %s at %d",
			name, s.Digest, s.Index, shown.Digest, shown.Index))
	}
}

// corrupts reports whether any of the run's faults corrupts files.
func (r *run) corrupts() bool {
	for _, name := range r.Faults {
		if faultNamed(name).corrupts {
			return true
		}
	}
	return false
}

func (r *run) inspect(ctx context.Context, dir string) (i inspection, err error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, r.program, "inspect", dir, "-o", "json") //nolint:gosec // the program that was asked for
	cmd.Env = append(os.Environ(), "TMPDIR="+r.dir)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err = cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		return i, err
	}
	if parseErr := json.Unmarshal(out.Bytes(), &i); parseErr != nil {
		return i, errors.Join(err, fmt.Errorf("treenode inspect %s: %s", dir, bytes.TrimSpace(errs.Bytes())), ctx.Err())
	}
	return i, nil
}
