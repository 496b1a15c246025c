package agentcmd

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/treenode/treenode/client"
)

// problemLog prints a problem in the pass in which it begins, and a line once all have ended.
type problemLog struct {
	out               io.Writer
	previous, current []string // keys of the problems in the last pass and in this one
}

func (p *problemLog) add(err error) {
	key := err.Error()
	if e, ok := errors.AsType[*client.Error](err); ok && !e.IsRejected() { // its text counts attempts
		key = strings.Replace(key, e.Error(), string(e.Code), 1)
	}
	if !slices.Contains(p.previous, key) && !slices.Contains(p.current, key) {
		fmt.Fprintln(p.out, "treenode:", err)
	}
	p.current = append(p.current, key)
}

func (p *problemLog) endPass() {
	if len(p.previous) > 0 && len(p.current) == 0 {
		fmt.Fprintln(p.out, "treenode: the agent works again")
	}
	p.previous, p.current = p.current, nil
}
