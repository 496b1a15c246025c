package agentcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
)

// problemLog prints a problem in the pass in which it begins, and a line once all have ended.
type problemLog struct {
	out               io.Writer
	previous, current []string // keys of the problems in the last pass and in this one
}

func (p *problemLog) add(err error) { p.addExplained(err, "", func() error { return err }) }

// addFailedPass adds the error that ended a pass, with advice.
func (p *problemLog) addFailedPass(ctx context.Context, s *session.Session, err error) {
	explain := func() error { return explainHostConflict(s, err) }
	if e, ok := errors.AsType[*client.Error](err); ok && !e.IsRejected() {
		p.addExplained(err, s.Outage(ctx), explain)
		return
	}
	p.add(explain())
}

// addExplained is like add, but prints the result of explain. An explanation cannot be the key, because it
// counts attempts. cause distinguishes outages that have the same error code.
func (p *problemLog) addExplained(err error, cause string, explain func() error) {
	key := err.Error() + cause
	if e, ok := errors.AsType[*client.Error](err); ok && !e.IsRejected() { // its text counts attempts
		key = strings.Replace(key, e.Error(), string(e.Code), 1)
	}
	if !slices.Contains(p.previous, key) && !slices.Contains(p.current, key) {
		fmt.Fprintln(p.out, "treenode:", explain())
	}
	p.current = append(p.current, key)
}

func (p *problemLog) endPass() {
	if len(p.previous) > 0 && len(p.current) == 0 {
		fmt.Fprintln(p.out, "treenode: the agent works again")
	}
	p.previous, p.current = p.current, nil
}
