package raftfix

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

const (
	// repeatPause is how long a message must stay away for its condition to count as over. It exceeds the
	// library's longest pause between two attempts, including an attempt's timeout.
	repeatPause = time.Minute
	// maxConditions limits the conditions that are tracked. Messages about further ones are all logged.
	maxConditions = 256
)

// retryMessages are repeated, like peerMessages, for as long as a peer or a majority is missing.
var retryMessages = []string{
	"failed to contact",
	"entering candidate state",
	"Election timeout reached, restarting election",
	"pre-vote campaign failed, waiting for election timeout",
	"rejecting pre-vote request since node is not in configuration",
	"rejecting pre-vote request since we have a leader",
}

// condition is a message, and the peer or term that it is about.
type condition struct{ message, about string }

type repetition struct {
	count int
	last  time.Time
}

// repeats lets a lasting condition be logged when it starts and when it has ended.
type repeats struct {
	log     hclog.Logger
	stopped <-chan struct{}

	mu     sync.Mutex
	active map[condition]*repetition
}

// isRepeat records a message, and reports whether its condition has been logged already.
func (r *repeats) isRepeat(message string, args []any) bool {
	if !slices.Contains(peerMessages, message) && !slices.Contains(retryMessages, message) {
		return false
	}
	c := condition{message: message}
	for i := 0; i+1 < len(args) && c.about == ""; i += 2 {
		switch args[i] {
		case "peer", "target", "server-id", "from", "term":
			c.about = fmt.Sprint(args[i], " ", args[i+1])
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if seen := r.active[c]; seen != nil {
		seen.count, seen.last = seen.count+1, time.Now()
		return true
	}
	if len(r.active) < maxConditions {
		r.active[c] = &repetition{count: 1, last: time.Now()}
		time.AfterFunc(repeatPause, func() { r.checkEnd(c) })
	}
	return false
}

// checkEnd forgets a condition that is over, and logs that if a message was held back.
func (r *repeats) checkEnd(c condition) {
	select {
	case <-r.stopped:
		return
	default:
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	seen := r.active[c]
	if left := repeatPause - time.Since(seen.last); left > 0 {
		time.AfterFunc(left, func() { r.checkEnd(c) })
		return
	}
	delete(r.active, c)
	if seen.count > 1 {
		r.log.Info("this message has stopped repeating: "+c.message, "about", c.about, "times", seen.count, "last", seen.last)
	}
}
