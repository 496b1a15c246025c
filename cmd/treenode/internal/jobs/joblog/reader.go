package joblog

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

// Reader prints the log of one job piece by piece. It is not safe for concurrent use.
type Reader struct {
	Out io.Writer
	// Tail, if not nil, is the number of last lines with which the first Print begins.
	Tail *int
	// IsHere reports whether a name is that of this machine.
	IsHere func(machine string) bool
	// Notify tells the user where the output comes from, or that it may be incomplete.
	Notify func(text string)
	// Progress shows a progress message until stop is called.
	Progress func(what string) (stop func())

	parts []*part
	// started is set once the file of the job's machine has been looked for.
	started bool
}

// Print prints what is new in the log, given the job's latest record. Connections last until Close, or until the
// context ends.
func (r *Reader) Print(ctx context.Context, j *wire.Job) error {
	missing := r.findParts(ctx, j)
	if r.Tail != nil {
		lines := *r.Tail
		r.Tail = nil
		for _, p := range slices.Backward(r.parts) {
			var err error
			if lines, err = p.skipToLast(lines); err != nil {
				return p.unreadable(j.ID, err)
			}
		}
	}
	for _, p := range r.parts {
		if err := p.print(r.Out, j.ID); err != nil {
			return err
		}
	}
	if len(r.parts) > 1 { // the waiter has finished, so its machine may go down
		r.parts[0].close()
		r.parts = r.parts[1:]
	}
	return missing
}

// findParts opens the log's files that are not open yet. After an error, the submitting machine's file may still be open.
func (r *Reader) findParts(ctx context.Context, j *wire.Job) (err error) {
	host := cmp.Or(j.Host, j.Machine)
	if len(r.parts) == 0 {
		err = r.addFirst(ctx, j, host)
	}
	if !r.started && j.Machine != "" && j.Machine != host {
		r.started = true
		err = r.addSecond(ctx, j, err)
	}
	if len(r.parts) > 0 {
		return err
	}
	local := &part{path: j.Log}
	if local.open(ctx, true) != nil || !(strings.Contains(j.Log, j.ID) || local.has(dispatch.SubmittedMarker(j.ID))) {
		return err
	}
	r.Notify(fmt.Sprintf("warning: %v. This is the local file of that path", err))
	r.parts = []*part{local}
	return nil
}

func (r *Reader) open(ctx context.Context, p *part, local bool) error {
	stopProgress := r.Progress("opening the log on " + treeview.Printable(p.machine))
	err := p.open(ctx, local)
	stopProgress()
	if err != nil || local {
		return err
	}
	if _, err := os.Stat(p.path); err != nil { // the user would look for the file here in vain
		r.Notify(treeview.Printable("reading " + p.path + " on " + p.machine))
	}
	return nil
}

// addFirst opens the file of the submitting machine.
func (r *Reader) addFirst(ctx context.Context, j *wire.Job, host string) error {
	p := &part{path: j.Log, machine: host}
	local := host == "" || r.IsHere(host)
	if !local && p.has(dispatch.SubmittedMarker(j.ID)) {
		local = isOnNetwork(j.Log) || r.IsHere(j.Machine)
	}
	if err := r.open(ctx, p, local); err != nil {
		return p.unreadable(j.ID, err)
	}
	r.parts = append(r.parts, p)
	return nil
}

// addSecond opens the file of the job's machine, if it differs from the submitting machine's file. firstErr is the result
// of addFirst.
func (r *Reader) addSecond(ctx context.Context, j *wire.Job, firstErr error) error {
	submitted := dispatch.SubmittedMarker(j.ID)
	firstIsWaiters := firstErr == nil && r.parts[0].has(submitted)
	firstIsWhole := func() bool { return firstIsWaiters && r.parts[0].has(dispatch.StartedMarker(j.ID)) }
	if firstIsWhole() {
		return nil
	}
	p := &part{path: j.Log, machine: j.Machine}
	err := r.open(ctx, p, r.IsHere(j.Machine))
	switch {
	case firstIsWhole(): // the job writes its marker only after its record shows the start
		p.close()
		return nil
	case err != nil && firstErr == nil && !firstIsWaiters:
		r.Notify(fmt.Sprintf("warning: %v. This is the file on %s", p.unreadable(j.ID, err), j.Host))
		return nil
	case err != nil:
		return p.unreadable(j.ID, err)
	case firstErr != nil:
		if !p.has(submitted) {
			r.Notify(fmt.Sprintf("warning: the lines from before the job's start are missing: %v", firstErr))
		}
	case !firstIsWaiters: // somebody has emptied or replaced the first file
		r.Close()
	case p.has(submitted): // the job continues the first file, or a copy of it
		p.offset = r.parts[0].offset
		r.Close()
	}
	r.parts = append(r.parts, p)
	return nil
}

// Close ends the connections.
func (r *Reader) Close() {
	for _, p := range r.parts {
		p.close()
	}
	r.parts = nil
}
