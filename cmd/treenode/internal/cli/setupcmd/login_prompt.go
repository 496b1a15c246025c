package setupcmd

import (
	"bytes"
	"errors"
	"fmt"
	"io"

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

// readPasted reads from a terminal in raw mode until it has a complete login line, which may have been
// wrapped. An empty line ends the input.
func readPasted(in io.Reader, prompt io.Writer) (login.Login, error) {
	var text []byte
	buffer, prompted := make([]byte, 4096), false
	for {
		n, err := in.Read(buffer)
		chunk := buffer[:n]
		if bytes.IndexByte(chunk, ctrlC) >= 0 {
			return login.Login{}, errors.New("interrupted")
		}
		emptyLine := string(chunk) == "\r" && (len(text) == 0 || text[len(text)-1] == '\r')
		text = append(text, chunk...)
		last := err != nil || emptyLine || bytes.IndexByte(chunk, ctrlD) >= 0 || len(text) > login.MaxBytes
		if !last && !bytes.ContainsAny(chunk, "\r\n") {
			continue
		}
		l, err := login.Parse(string(text))
		if last || !errors.Is(err, login.ErrTruncated) {
			return l, err
		}
		if !prompted {
			fmt.Fprint(prompt, "\r\nThe line goes on. Paste the rest, or press Enter to give up: ")
			prompted = true
		}
	}
}
