package dispatch

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
)

const (
	inputEndedCode = 7
	// callerGoneFile is created in the job's directory.
	callerGoneFile = "caller-gone"
)

func TestMain(m *testing.M) {
	if process.IsSupervisor() {
		os.Exit(fakeRun())
	}
	os.Exit(m.Run())
}

// fakeRun stands in for "treenode run --submitted". It declines the command "decline". Otherwise it copies its input to
// its output, until the input ends or the caller has gone. The command "print" first writes a line to each output stream.
func fakeRun() int {
	start, respond, err := ReceiveStart()
	if err != nil || string(start.Args[0]) == "decline" {
		respond(&lifecycle.Declined{Reason: "as ordered"})
		return 0
	}
	if string(start.Args[0]) == "print" {
		_, _ = os.Stdout.WriteString("output\n")
		_, _ = os.Stderr.WriteString("error\n")
	}
	respond(nil)
	inputEnded := make(chan struct{})
	go func() {
		defer close(inputEnded)
		_, _ = io.Copy(os.Stdout, os.Stdin)
	}()
	select {
	case <-inputEnded:
		return inputEndedCode
	case <-start.CallerGone:
		_ = os.WriteFile(callerGoneFile, nil, 0o600)
		return 0
	}
}

// relayed is the caller's side of a relay with a real process.
type relayed struct {
	dir      string
	in       io.WriteCloser
	messages *bufio.Scanner
	// reply is the relay's first message.
	reply reply
}

func startRelay(t *testing.T, command string) *relayed {
	t.Helper()
	theirIn, in := io.Pipe()
	out, theirOut := io.Pipe()
	r := &relayed{dir: t.TempDir(), in: in, messages: newScanner(out)}
	go func() { theirOut.CloseWithError(acceptRequest(t.Context(), nil, nil, newScanner(theirIn), theirOut)) }()
	timeout := time.AfterFunc(time.Minute, func() { theirOut.CloseWithError(os.ErrDeadlineExceeded) })
	t.Cleanup(func() {
		timeout.Stop()
		in.Close()
	})
	start := &Start{Streams: new(Streams)}
	start.Dir, start.Args = []byte(r.dir), [][]byte{[]byte(command)}
	var p *problem
	if r.reply, p = roundTrip(in, r.messages, request{Start: start}); p != nil {
		t.Fatal(p.Text)
	}
	return r
}

// readToEnd returns the job's output and its Exit, if any, once the relay has ended.
func (r *relayed) readToEnd(t *testing.T) (output string, exit *Exit) {
	t.Helper()
	for {
		f, err := receive[frame](r.messages)
		if errors.Is(err, io.ErrUnexpectedEOF) {
			return output, exit
		} else if err != nil {
			t.Fatalf("got %v, want the relay to end", err)
		}
		output, exit = output+string(f.Output), f.Exit
	}
}

func TestRelayServesAJobUntilItExits(t *testing.T) {
	r := startRelay(t, "copy")
	if err := errors.Join(send(r.in, frame{Input: []byte("a")}), send(r.in, frame{}), send(r.in, frame{Input: []byte("b")}), send(r.in, frame{InputEnds: true})); err != nil {
		t.Fatal(err)
	}
	if output, exit := r.readToEnd(t); output != "ab" || exit == nil || *exit != (Exit{Code: inputEndedCode}) {
		t.Errorf("got the output %q and the exit %+v, want \"ab\" and the code %d", output, exit, inputEndedCode)
	}
}

func TestJobLearnsThatItsCallerHasGone(t *testing.T) {
	r := startRelay(t, "copy")
	r.in.Close()
	r.readToEnd(t)
	if _, err := os.Stat(r.dir + "/" + callerGoneFile); err != nil {
		t.Errorf("got %v, want the file with which the job notes that its caller has gone", err)
	}
}

func TestRelayPassesOnADeclinedOffer(t *testing.T) {
	r := startRelay(t, "decline")
	if _, exit := r.readToEnd(t); r.reply.Declined == nil || exit != nil {
		t.Errorf("got the reply %+v and the exit %+v, want a declined offer and no exit", r.reply, exit)
	}
}

// sentFrames is the input of a connection.
type sentFrames struct {
	frames chan frame
	closed bool
}

func (s *sentFrames) Write(b []byte) (int, error) {
	f, err := receive[frame](newScanner(bytes.NewReader(b)))
	s.frames <- f
	return len(b), err
}

func (s *sentFrames) Close() error {
	s.closed = true
	return nil
}

// The relay stops the job when the connection ends, or has been silent for maxSilence.
func TestCallerKeepsItsConnectionAliveUntilItLeaves(t *testing.T) {
	input, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	defer func(before *os.File) { os.Stdin = before }(os.Stdin)
	os.Stdin = input
	// The goroutines of package signal must start outside virtual time.
	outside := make(chan os.Signal, 1)
	signal.Notify(outside, syscall.SIGWINCH)
	signal.Stop(outside)

	for name, c := range map[string]struct {
		end  func(relay *io.PipeWriter, signals chan os.Signal)
		code int
	}{
		"exit":              {func(relay *io.PipeWriter, _ chan os.Signal) { _ = send(relay, frame{Exit: &Exit{Code: 3}}) }, 3},
		"broken connection": {func(relay *io.PipeWriter, _ chan os.Signal) { relay.Close() }, process.CodeFailed},
		"hang-up":           {func(_ *io.PipeWriter, signals chan os.Signal) { signals <- syscall.SIGHUP }, process.CodeSignal + int(syscall.SIGHUP)},
	} {
		synctest.Test(t, func(t *testing.T) {
			out, relay := io.Pipe()
			defer relay.Close()
			sent, signals := &sentFrames{frames: make(chan frame, 100)}, make(chan os.Signal, 1)
			conn := &connection{in: sent, messages: newScanner(out), wait: func() int { return 0 }, kill: func() {}, keep: func() bool { return true }}
			caller := &Caller{Copy: io.Discard, streams: new(Streams), conn: conn}
			code := make(chan int, 1)
			go func() {
				exit, err := caller.Attach(signals)
				if err != nil {
					exit.Code = lifecycle.ExitCode(err)
				}
				code <- exit.Code
			}()
			<-sent.frames // the input has ended
			signal.Stop(signals)
			for _, want := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
				signals <- want
				if got := <-sent.frames; got.Signal != want {
					t.Errorf("%s: got the frame %+v, want %v", name, got, want)
				}
			}
			time.Sleep(maxSilence / 2)
			synctest.Wait()
			if len(sent.frames) == 0 || sent.closed {
				t.Errorf("%s: got %d heartbeats and closed=%t, want heartbeats on an open connection", name, len(sent.frames), sent.closed)
			}
			c.end(relay, signals)
			if got := <-code; got != c.code || !sent.closed {
				t.Errorf("%s: got exit code %d and closed=%t, want %d and a closed connection", name, got, sent.closed, c.code)
			}
		})
	}
	if _, err := new(Caller).Attach(nil); !errors.Is(err, ErrDetached) {
		t.Errorf("after a lost reply: got %v, want %v", err, ErrDetached)
	}
}
