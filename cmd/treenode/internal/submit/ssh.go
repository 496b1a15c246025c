package submit

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file talks to another machine.

const (
	// checkTimeout limits the check of a machine.
	checkTimeout = 10 * time.Second
	// A busy sshd drops some new connections (MaxStartups), so one that fails is tried again after a random
	// pause. Its limit begins at firstRedial, and doubles.
	checkDials, offerDials = 3, 7
	firstRedial            = 250 * time.Millisecond
	// exitDelay is how long ssh may take to exit once the exchange is over.
	exitDelay = time.Second
	// sshFailed is the exit code of ssh if it has not run the command.
	sshFailed = 255
	// maxStderrBytes is how much of the end of ssh's messages is kept.
	maxStderrBytes = 4096
)

// sshOptions override the user's configuration. They rule out prompts, the agent, forwarding, a terminal and shared
// connections, all of which end with the login. Host keys are checked as the user has configured.
var sshOptions = []string{
	"-T", "-a", "-x", "-k", "-o", "BatchMode=yes", "-o", "IdentityAgent=none", "-o", "ControlMaster=no", "-o", "ControlPath=none",
	"-o", "ClearAllForwardings=yes", "-o", "Tunnel=no", "-o", "PermitLocalCommand=no", "-o", "RemoteCommand=none",
	"-o", "PreferredAuthentications=publickey,hostbased,gssapi-keyex,gssapi-with-mic", // a ticket expires, so it comes last
}

// hostName matches the names that mean nothing else to ssh, or to the shell of a ProxyCommand.
var hostName = lazyregexp.New(`^[A-Za-z0-9_][A-Za-z0-9_.-]*$`)

// A problem is why a job cannot start on a machine.
type problem struct {
	// Text has the reason and the remedy.
	Text  string
	Scope scope
	// Refused is set if sshd may count the connection as a failed login.
	Refused bool
	// lacksProgram is set if nothing else is wrong.
	lacksProgram bool
	// transient is set if the problem says nothing about the machine, and is not recorded.
	transient bool
	// redial is set if another connection may succeed at once.
	redial bool
	// mayStart is set if the order was sent, and no reply came.
	mayStart bool
}

func problemf(format string, args ...any) *problem {
	return &problem{Text: fmt.Sprintf(format, args...)}
}

func (p *problem) in(s scope) *problem {
	p.Scope = s
	return p
}

func lacksProgram(text string) *problem {
	return &problem{Text: text, Scope: scopeNeeds, lacksProgram: true}
}

// exchange checks a machine, and sends it the order unless that is nil.
func (f *Fleet) exchange(ctx context.Context, m *machine, order *Order) (r reply, p *problem) {
	switch {
	case f.isLocal(m):
		return f.exchangeHere(ctx, order)
	case !hostName.MatchString(m.Name):
		return r, problemf("its name is not a host name. Give its agent another with --host-name")
	}
	dials := offerDials
	if order == nil {
		dials = checkDials
	}
	for i := range dials {
		if i > 0 && !lifecycle.Pause(ctx, mathrand.N(firstRedial<<i)) { //nolint:gosec // not secret
			break
		}
		r, p = f.dial(ctx, m, order)
		if p == nil || !p.redial {
			break
		}
	}
	return r, p
}

// exchangeHere is exchange with the submitting machine.
func (f *Fleet) exchangeHere(ctx context.Context, order *Order) (reply, *problem) {
	done := UseFiles(f.Area)
	lacks := f.Order.Needs.lacking()
	done()
	if lacks != "" {
		return reply{}, lacksProgram(lacks)
	}
	if order == nil {
		return reply{}, nil
	}
	r, err := launch(ctx, order, f.RunFlags, append(Convert[string](order.Env), f.RunEnv...))
	if err != nil {
		return r, &problem{Text: err.Error(), mayStart: true, transient: true}
	}
	return r, nil
}

// dial is exchange with one connection.
func (f *Fleet) dial(ctx context.Context, m *machine, order *Order) (reply, *problem) {
	path, err := f.Order.Needs.find("ssh")
	if err != nil {
		if path, err = exec.LookPath("ssh"); err != nil {
			return reply{}, problemf("this machine has no ssh. Install OpenSSH's client")
		}
	}
	h := f.Hosts.host(m.Name)
	loggedIn, p := h.awaitLogin(ctx)
	if p != nil {
		return reply{}, p
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ssh := exec.CommandContext(ctx, path, slices.Concat(sshOptions, []string{"-v", "--", m.Name, "treenode submit --" + AcceptFlag})...) //nolint:gosec // see hostName
	var stderr sshMessages
	ssh.Env, ssh.Stderr = Convert[string](f.Order.Env), &stderr
	ssh.WaitDelay = exitDelay
	in, inErr := ssh.StdinPipe()
	out, outErr := ssh.StdoutPipe()
	if err := cmp.Or(inErr, outErr, ssh.Start()); err != nil {
		p := problemf("cannot run ssh: %v", err)
		loggedIn(p)
		return reply{}, p
	}
	// A child of ssh, such as a ProxyCommand, may keep the pipes open.
	defer context.AfterFunc(ctx, func() { _, _ = in.Close(), out.Close() })()
	finish := func() {
		_ = in.Close()
		defer time.AfterFunc(exitDelay, cancel).Stop()
		_ = ssh.Wait() // the messages tell the outcome
	}
	messages := newScanner(out)
	them, err := receive[Identity](messages)
	if err != nil {
		timedOut := ctx.Err() != nil
		finish()
		p := sshProblem(m.Name, timedOut, ssh.ProcessState.ExitCode(), stderr.String())
		loggedIn(p)
		return reply{}, p
	}
	loggedIn(nil)
	defer func() {
		finish()
		h.mu.Lock()
		defer h.mu.Unlock()
		h.Risks = Risks{EndsAtLogout: them.KillsProcesses, Kerberos: stderr.kerberos}
		h.beganToLinger = h.beganToLinger || them.Lingers
	}()
	if p := f.compare(m, them); p != nil {
		return reply{}, p.in(scopeIdentity)
	}
	return f.ask(in, messages, order)
}

// sshProblem explains a connection on which treenode has not introduced itself. ssh tells the cause only as text.
func sshProblem(host string, timedOut bool, code int, stderr string) *problem {
	lines := strings.Split(strings.TrimSpace(stderr), "\n")
	last := strings.TrimRight(lines[len(lines)-1], ".\r")
	switch {
	case timedOut:
		return problemf("ssh has not responded in time. Check that \"ssh %s treenode version\" works", host)
	case code != sshFailed && code >= 0:
		return problemf("ssh finds no treenode there that has \"submit\" (%s). Install or upgrade it, in the PATH of \"ssh %s treenode version\"", last, host)
	case strings.Contains(stderr, "Host key verification failed"):
		return &problem{Refused: true, Text: fmt.Sprintf("ssh does not know its host key, or knows another. Run \"ssh %s\" once, and check the key", host)}
	case strings.Contains(stderr, "Permission denied"), strings.Contains(stderr, "Too many authentication failures"):
		return &problem{Refused: true, Text: fmt.Sprintf("ssh cannot log in without a prompt or an agent. Make a key without a passphrase, and run \"ssh-copy-id %s\"", host)}
	}
	p := problemf("ssh failed (%s). Check that \"ssh %s\" works", cmp.Or(last, "no message"), host)
	p.redial = true
	return p
}

// compare returns a problem unless the other side is the machine, and acts as this process does.
func (f *Fleet) compare(m *machine, them Identity) *problem {
	switch {
	case them.Unreachable:
		return problemf("treenode cannot reach the cluster from there (%s)", them.Error)
	case them.Error != "":
		return problemf("treenode cannot use the cluster there (%s). Run \"treenode login\" there", them.Error)
	case them.Cluster != f.cluster():
		return problemf("treenode uses another cluster there. Run \"treenode login\" there")
	case them.User != f.Self.User:
		return problemf("treenode acts as user %q there, not as %q. Run \"treenode login\" there", them.User, f.Self.User)
	case f.Recorded && !them.Records:
		return problemf("its treenode is too old to report how a job ends. Upgrade it")
	case them.Host == "":
		return problemf("no agent runs there. Start \"treenode agent\"")
	case them.Host != m.UUID:
		return problemf("ssh reaches another machine by that name. Give it the right HostName in ~/.ssh/config")
	}
	return nil
}

// ask sends the request, with new probes, and returns the reply.
func (f *Fleet) ask(in io.Writer, messages *bufio.Scanner, order *Order) (reply, *problem) {
	req := request{Needs: &f.Order.Needs, Order: order}
	defer func() {
		defer UseFiles(f.Area)()
		for _, probe := range req.Probes {
			_ = os.Remove(string(probe)) // it is empty and hidden
		}
	}()
	for _, dir := range f.sharedDirs() {
		probe := dir + "/.treenode-" + rand.Text()
		done := UseFiles(f.Area)
		err := os.WriteFile(probe, nil, 0o600)
		done()
		if err != nil {
			return reply{}, problemf("no file can be made to see whether it shares %s (%v). Use a directory in which you can write", dir, errors.Unwrap(err)).in(scopeNeeds)
		}
		req.Probes = append(req.Probes, []byte(probe))
	}
	var r reply
	err := send(in, req)
	if err == nil {
		r, err = receive[reply](messages)
	}
	switch {
	case err != nil:
		p := problemf("the connection broke, or the machine has not responded in time").in(scopeNeeds)
		p.mayStart = order != nil
		return r, p
	case r.Unshared != "":
		return r, problemf("it does not see the same %s. Use a directory that the machines share", r.Unshared).in(scopeNeeds)
	case r.Lacks != "":
		return r, lacksProgram(r.Lacks)
	}
	return r, nil
}

// sharedDirs returns the directories that a machine must share with this one. Their paths are not cleaned,
// because ".." after a symbolic link would then lead elsewhere.
func (f *Fleet) sharedDirs() []string {
	dir, log := string(f.Order.Dir), string(f.Order.Log)
	if log == os.DevNull {
		return []string{dir}
	}
	logDir, _ := filepath.Split(log)
	return slices.Compact([]string{dir, cmp.Or(strings.TrimSuffix(logDir, "/"), "/")})
}

// sshMessages reads the standard error of "ssh -v". It keeps the end of what ssh would print without -v.
type sshMessages struct {
	kept, partial []byte
	// kerberos is set if ssh has logged in with a ticket.
	kerberos bool
}

// verboseLine matches the lines that -v adds.
var verboseLine = lazyregexp.New(`^(debug\d: |OpenSSH_|Authenticated (to|using) |Transferred: |Bytes per second: )`)

// kerberosLine matches how OpenSSH reports such a login, from version 8.7 on and before.
var kerberosLine = lazyregexp.New(`^(Authenticated to .* using "|debug1: Authentication succeeded \()gssapi`)

func (s *sshMessages) Write(b []byte) (int, error) {
	tail := func(b []byte) []byte { return b[max(0, len(b)-maxStderrBytes):] }
	rest := append(s.partial, b...)
	for line, after, ok := bytes.Cut(rest, []byte("\n")); ok; line, after, ok = bytes.Cut(rest, []byte("\n")) {
		s.kerberos = s.kerberos || kerberosLine.MatchString(string(line))
		if !verboseLine.MatchString(string(line)) {
			s.kept = tail(slices.Concat(s.kept, line, []byte("\n")))
		}
		rest = after
	}
	s.partial = tail(rest)
	return len(b), nil
}

func (s *sshMessages) String() string { return string(s.kept) + string(s.partial) }
