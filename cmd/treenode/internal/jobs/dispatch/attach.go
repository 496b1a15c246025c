package dispatch

import (
	"io"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// This file has the messages of an attached job. caller.go and relay.go have its two sides.

// The first argument of "treenode submit --accept" for an attached job.
const (
	// AttachedArg is passed to another machine. The user then need not linger there; see Linger.
	AttachedArg = "attached"
	// HereArg is for the caller's machine, which needs no Identity. The flags for "treenode run" follow.
	HereArg = "here"
)

const (
	// maxSilence is how long a job outlasts its connection. The caller sends a frame every heartbeatInterval.
	maxSilence        = 2 * time.Minute
	heartbeatInterval = 5 * time.Second
	// maxFrameBytes limits the data in one frame.
	maxFrameBytes = 32 << 10
	// inputWindow limits the frames with input that the command has not been given yet. So the relay can always read,
	// and a command that ignores its input holds up neither a signal nor a heartbeat.
	inputWindow = 64
)

// Streams describes the standard streams that an attached job gets.
type Streams struct {
	// Terminal is nil if input and output are pipes.
	Terminal *Terminal `json:"Terminal"`
	// Merged is set if errors go where the output goes. One descriptor for both then keeps their order.
	Merged bool `json:"Merged"`
}

// Terminal is the state of the caller's terminal, with which the job's terminal begins.
type Terminal struct {
	Size  unix.Winsize `json:"Size"`
	Modes unix.Termios `json:"Modes"`
}

// Exit is how "treenode run" has ended.
type Exit struct {
	Code int `json:"Code"`
	// Interrupted is set if it has died of SIGINT.
	Interrupted bool `json:"Interrupted"`
}

// A frame is a message after the reply. It has at most one field; a frame without fields is a heartbeat.
type frame struct {
	// The caller sends these.
	Input     []byte         `json:"Input,omitempty"`
	InputEnds bool           `json:"InputEnds,omitempty"`
	Signal    syscall.Signal `json:"Signal,omitempty"`
	Size      *unix.Winsize  `json:"Size,omitempty"`
	// Suspends announces that the next frame may take any time, as after Ctrl-Z.
	Suspends bool `json:"Suspends,omitempty"`

	// The relay sends these. Exit is the last.
	Output []byte `json:"Output,omitempty"`
	Errors []byte `json:"Errors,omitempty"`
	// InputTaken makes room in inputWindow for one frame.
	InputTaken bool  `json:"InputTaken,omitempty"`
	Exit       *Exit `json:"Exit,omitempty"`
}

// readChunks calls use with each chunk that it reads from r, until a read fails. It returns that error. use may keep each
// chunk.
func readChunks(r io.Reader, use func([]byte)) error {
	buf := make([]byte, maxFrameBytes)
	for {
		n, err := r.Read(buf)
		if n > 0 {
			use(append([]byte(nil), buf[:n]...))
		}
		if err != nil {
			return err
		}
	}
}
