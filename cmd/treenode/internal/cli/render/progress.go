package render

import (
	"fmt"
	"io"
	"sync"
	"time"
)

const (
	// progressDelay is how long a command runs before the progress line appears.
	progressDelay    = time.Second
	progressInterval = 200 * time.Millisecond
)

var spinner = []rune("⠋⠙⠹⠸⠼⠴⠦⠧⠇⠏")

// Progress shows a spinner if w is a terminal. The returned function stops and erases it, and may
// be called more than once.
func Progress(w io.Writer, what string) (stop func()) {
	return ProgressFunc(w, func() string { return what })
}

// ProgressFunc is like Progress, but calls what for the text on each update.
func ProgressFunc(w io.Writer, what func() string) (stop func()) {
	if !IsTerminal(w) {
		return func() {}
	}
	done, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		spin(w, what, done)
	}()
	var once sync.Once
	return func() {
		once.Do(func() {
			close(done)
			<-ended
		})
	}
}

func spin(w io.Writer, what func() string, done <-chan struct{}) {
	start := time.Now()
	next := time.NewTimer(progressDelay)
	defer next.Stop()
	for i := 0; ; i++ {
		select {
		case <-done:
			if i > 0 {
				fmt.Fprint(w, "\r\x1b[K")
			}
			return
		case <-next.C:
			fmt.Fprintf(w, "\r\x1b[K%c %s, %d s", spinner[i%len(spinner)], what(), int(time.Since(start).Seconds()))
			next.Reset(progressInterval)
		}
	}
}
