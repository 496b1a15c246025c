package search

import (
	"context"
	"sync"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/redial"
	"github.com/treenode/treenode/transport/wire"
)

// firstOutageProbe is how long a claim may go unanswered before the user is told why. The client itself
// retries silently until its timeout.
const firstOutageProbe = 3 * time.Second

// WaitPrinter prints what a claim waits for, whenever that changes. It is safe for concurrent use.
type WaitPrinter struct {
	session *session.Session
	print   func(text string)
	// Stop must be called when the wait is over. It may be called again.
	Stop func()

	mu   sync.Mutex
	last string
	// advisedShorter is set once the user knows which --for would start the claim.
	advisedShorter bool
}

// NewWaitPrinter returns a WaitPrinter for a claim that is about to be sent.
func NewWaitPrinter(ctx context.Context, s *session.Session, printLine func(text string)) *WaitPrinter {
	ctx, cancel := context.WithCancel(ctx)
	p := &WaitPrinter{session: s, print: printLine}
	timer := time.AfterFunc(firstOutageProbe, func() {
		redial.Prepare(ctx, s.Addresses...)
		outage := s.Outage(ctx)
		p.mu.Lock()
		defer p.mu.Unlock()
		if outage != "" && p.last == "" && ctx.Err() == nil {
			p.last = waitingForCluster + ": " + outage
			p.print(p.last)
		}
	})
	p.Stop = func() {
		timer.Stop()
		p.mu.Lock()
		defer p.mu.Unlock()
		cancel()
	}
	return p
}

const waitingForCluster = "waiting for the cluster"

// Update reports the claim's latest state.
func (p *WaitPrinter) Update(ctx context.Context, w wire.Waiting) {
	text := WaitingText(w)
	if w.Cause == client.WaitingForCluster {
		if outage := p.session.Outage(ctx); outage != "" && ctx.Err() == nil {
			text += ": " + outage
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if text != p.last {
		p.last = text
		p.print(text)
	}
	if text := ShorterText(w); text != "" && !p.advisedShorter {
		p.advisedShorter = true
		p.print(text)
	}
}
