package dispatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/treenode/treenode/cmd/treenode/internal/host/sshkey"
)

// This file lets commands other than "treenode submit" call themselves on another machine.

// callOptions make ssh give up on a machine that is down, or falls silent.
var callOptions = []string{"-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=5", "-o", "ServerAliveCountMax=3"}

// A CallError says why a Peer has not responded, and what to do about it.
type CallError struct {
	Text string
}

// Error implements error.
func (e *CallError) Error() string { return e.Text }

// Peer is a connection to a command that calls Serve on another machine. It is not safe for concurrent use.
type Peer[Request, Response any] struct {
	host    string
	prompts bool
	conn    *connection
}

// callResult is the message in which Serve sends the results of its handler.
type callResult[Response any] struct {
	Response Response `json:"response"`
	Error    string   `json:"error,omitempty"`
}

// Dial starts "treenode COMMAND --accept" on a machine, and returns the connection if the first request succeeds.
// The user is present, so ssh may use the agent. If prompts is set, ssh may also ask for a password and confirm a host key.
// The connection ends with the context.
func Dial[Response, Request any](ctx context.Context, host, command string, prompts bool, first Request) (*Peer[Request, Response], error) {
	if !hostName.MatchString(host) {
		return nil, &CallError{Text: notHostName}
	}
	args := slices.Concat([]string{"ssh"}, sshOptions, callOptions, sshkey.Options())
	if !prompts {
		args = append(args, batchOptions...)
	}
	env := sshkey.WithoutLoaderVariables(os.Environ())
	conn, err := connect(ctx, OSProcesses{}, "ssh", append(args, "--", host, "treenode "+command+" --"+AcceptFlag), env, !prompts)
	if err != nil {
		return nil, &CallError{Text: fmt.Sprintf("cannot run ssh: %v", err)}
	}
	p := &Peer[Request, Response]{host: host, prompts: prompts, conn: conn}
	if _, err := p.Call(first); err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// Call sends a request, and returns the results of the other side's handler. If the connection fails, Call closes the Peer
// and returns a *CallError.
func (p *Peer[Request, Response]) Call(req Request) (resp Response, _ error) {
	var result callResult[Response]
	err := send(p.conn.in, req)
	if err == nil {
		result, err = receive[callResult[Response]](p.conn.messages)
	}
	if result.Error != "" {
		return resp, errors.New(result.Error)
	}
	if err == nil {
		return result.Response, nil
	}
	code := p.conn.close()
	stderr := p.conn.stderr.String()
	if code >= 0 && code != sshFailed {
		text := fmt.Sprintf("treenode is missing there, is too old, or cannot start (%s). Check \"ssh %s treenode version\", and install or upgrade it",
			cmp.Or(lastLine(stderr), "no message"), p.host)
		return resp, &CallError{Text: text}
	}
	if p.prompts {
		return resp, &CallError{Text: sshFailure(p.host, stderr).Text}
	}
	return resp, &CallError{Text: sshProblem(p.host, true, false, code, stderr).Text}
}

// Close ends the connection. It may be called again.
func (p *Peer[Request, Response]) Close() { p.conn.close() }

// Serve responds to the requests of a Peer until the Peer is closed.
func Serve[Request, Response any](in io.Reader, out io.Writer, handle func(Request) (Response, error)) error {
	messages := newScanner(in)
	for {
		req, err := receive[Request](messages)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		} else if err != nil {
			return err
		}
		resp, err := handle(req)
		result := callResult[Response]{Response: resp}
		if err != nil {
			result.Error = err.Error()
		}
		if err := send(out, result); err != nil {
			return err
		}
	}
}
