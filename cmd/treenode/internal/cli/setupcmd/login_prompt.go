package setupcmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/treenode/treenode/client/login"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
)

// Keys of a terminal in raw mode.
const (
	ctrlC = 0x03
	ctrlD = 0x04
)

// readLogin reads a login line from standard input.
func readLogin(cmd *cobra.Command) (login.Login, error) {
	in, stderr := cmd.InOrStdin(), cmd.ErrOrStderr()
	read := func() (login.Login, error) {
		text, err := io.ReadAll(io.LimitReader(in, login.MaxBytes+1))
		if err != nil {
			return login.Login{}, err
		}
		return login.Parse(string(text))
	}
	if fd, ok := terminal(in); ok {
		// Raw mode hides the token, and lifts the terminal's limit on the length of a line.
		state, err := term.MakeRaw(fd)
		if err != nil {
			return login.Login{}, err
		}
		fmt.Fprint(stderr, "Paste your login line (it is not shown), and press Enter: ")
		defer fmt.Fprintln(stderr)
		defer term.Restore(fd, state) //nolint:errcheck // fails only if the terminal is gone
		read = func() (login.Login, error) { return readPasted(in, stderr) }
	}
	l, err := readUntilDone(cmd.Context(), read)
	if err != nil {
		return l, cmdutil.Usagef("%w", err)
	}
	return l, nil
}

// pauseTime is how long a terminal must be silent for a paste to count as complete.
const pauseTime = time.Second

// readPasted reads from a terminal in raw mode until it has a complete login line, which may have been
// wrapped or be part of a mail. An empty line gives up. Except after Ctrl-C, it returns only after a pause,
// because the shell would get the rest of a paste, run it, and save it in its history.
func readPasted(in io.Reader, prompt io.Writer) (login.Login, error) {
	done := make(chan struct{})
	defer close(done)
	chunks := readChunks(in, done)
	var text []byte
	var l login.Login
	var pause <-chan time.Time
	err, giveUp := login.ErrNoLine, false
	for {
		select {
		case chunk, open := <-chunks:
			if !open {
				return l, err
			}
			if bytes.IndexByte(chunk, ctrlC) >= 0 {
				return login.Login{}, errors.New("interrupted")
			}
			emptyLine := len(bytes.Trim(chunk, "\r\n")) == 0 && (len(text) == 0 || bytes.ContainsAny(text[len(text)-1:], "\r\n"))
			giveUp = emptyLine || bytes.IndexByte(chunk, ctrlD) >= 0
			text = append(text, chunk...)
			text = text[max(0, len(text)-login.MaxBytes):]
			if err != nil {
				l, err = login.Parse(string(text))
			}
			pause = time.After(pauseTime)
		case <-pause:
			switch {
			case giveUp:
				return l, err
			case !bytes.ContainsAny(text, "\r\n"): // Enter is still to come
			case errors.Is(err, login.ErrTruncated):
				fmt.Fprint(prompt, "\r\nThe login line is incomplete. Paste the rest, or press Enter to cancel: ")
			case errors.Is(err, login.ErrNoLine):
				fmt.Fprint(prompt, "\r\nThat text contains no login line. Paste the line, or press Enter to cancel: ")
			default:
				return l, err
			}
		}
	}
}

// readChunks sends the result of each read until in fails or done is closed. A read that is under way then
// still takes what comes next, until the process exits.
func readChunks(in io.Reader, done <-chan struct{}) <-chan []byte {
	chunks := make(chan []byte)
	go func() {
		defer close(chunks)
		for {
			buffer := make([]byte, 4096)
			n, err := in.Read(buffer)
			if n > 0 {
				select {
				case chunks <- buffer[:n]:
				case <-done:
					return
				}
			}
			if err != nil {
				return
			}
		}
	}()
	return chunks
}
