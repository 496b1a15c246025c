package waiter

import (
	"encoding/json"
	"errors"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/transport/wire"
)

// This file has the messages between a command and the waiter.

// maxCallBytes limits a call. That is about 6 KiB for each job of the largest sweep.
const maxCallBytes = 64 << 20

// call is the first message.
type call struct {
	// Program is the caller's treenode, which the waiter executes if it is newer.
	Program string `json:"Program"`
	// Submission is nil if the caller only wants the waiter to run.
	Submission *Submission `json:"Submission"`
}

// PrepareEncoder makes package json build the encoder of a call, which takes milliseconds in a new process. A command
// can do that while it waits for the cluster.
func PrepareEncoder() {
	_, _ = json.Marshal(call{Submission: &Submission{Orders: []*Order{{}}}}) // the real call reports any error
}

// Submission is a set of new jobs, which are accepted all or none.
type Submission struct {
	// Orders omit what all of them share. Each order gets Connection, and gets Env before its own variables.
	Orders     []*Order   `json:"Orders"`
	Connection Connection `json:"Connection"`
	Env        [][]byte   `json:"Env"`
	// Files has the contents of the files that the orders name.
	Files map[string][]byte `json:"Files"`
	// ResultMachines has the machines of the predecessors with copies, if their results may end up on several.
	ResultMachines []dispatch.Machine `json:"ResultMachines,omitempty"`
	// RemoveLogs says of each order whether its log is of no use without the job.
	RemoveLogs []bool `json:"RemoveLogs"`
	// Allowance is the caller's. Submit sets it.
	Allowance Allowance `json:"Allowance"`
	// Repeated is set if a waiter has died during the same submission, so the jobs may be stored already.
	Repeated bool `json:"Repeated"`
}

// AddFile adds a file, and returns its name.
func (s *Submission) AddFile(content []byte) string {
	if s.Files == nil {
		s.Files = map[string][]byte{}
	}
	name := digest(content)
	s.Files[name] = content
	return name
}

// notice is a message of the waiter. At most one field is set.
type notice struct {
	Say      string    `json:"Say,omitempty"`
	Accepted *Accepted `json:"Accepted,omitempty"`
	Failure  *failure  `json:"Failure,omitempty"`
}

// Accepted describes the first of the jobs that the waiter has stored.
type Accepted struct {
	// Machines lists the eligible machines, and LeftOut says why others are not eligible.
	Machines []string `json:"Machines"`
	LeftOut  []string `json:"LeftOut"`
}

// failure is the error of a job that was not submitted, with what a command needs to explain it.
type failure struct {
	Text string `json:"Text"`
	// IDTaken is set for lifecycle.ErrIDTaken.
	IDTaken bool `json:"IDTaken"`
	// Code and Question are those of a *lifecycle.Error.
	Code     int                      `json:"Code"`
	Question *wire.Question           `json:"Question"`
	Duration *lifecycle.DurationError `json:"Duration"`
	// Wire and the next fields are those of a *client.Error.
	Wire     *wire.Error `json:"Wire"`
	Status   int         `json:"Status"`
	Attempts int         `json:"Attempts"`
	Endpoint string      `json:"Endpoint"`
}

func failureOf(err error) *failure {
	f := &failure{Text: err.Error(), IDTaken: errors.Is(err, lifecycle.ErrIDTaken)}
	f.Duration, _ = errors.AsType[*lifecycle.DurationError](err)
	if e, ok := errors.AsType[*lifecycle.Error](err); ok {
		f.Code, f.Question = e.Code, e.Question
	}
	if e, ok := errors.AsType[*client.Error](err); ok {
		f.Wire, f.Status = e.WireError, e.Status
		f.Attempts, f.Endpoint = e.Attempts, e.Endpoint
	}
	return f
}

func (f *failure) err() error {
	err := errors.New(f.Text)
	switch {
	case f.IDTaken:
		err = lifecycle.ErrIDTaken
	case f.Duration != nil:
		err = f.Duration
	case f.Wire != nil:
		err = &client.Error{WireError: f.Wire, Status: f.Status, Attempts: f.Attempts, Endpoint: f.Endpoint}
	}
	if f.Code != 0 {
		return &lifecycle.Error{Code: f.Code, Err: err, Question: f.Question}
	}
	return err
}
