package waiter

import (
	"errors"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/lifecycle"
	"github.com/treenode/treenode/transport/wire"
)

// This file has the messages between a command and the waiter.

// maxCallBytes limits a call. The kernel limits arguments and environment to less.
const maxCallBytes = 32 << 20

// call is the first message.
type call struct {
	// Program is the caller's treenode, which the waiter executes if it is newer.
	Program string
	// Submission is nil if the caller only wants the waiter to run.
	Submission *Submission
}

// Submission is a new job.
type Submission struct {
	Order Order
	// Header is the first line of the log. RemoveLog is set if the log is of no use without the job.
	Header    []byte
	RemoveLog bool
	// Allowance is the caller's. Submit sets it.
	Allowance Allowance
	// Repeated is set if a waiter has died with the same submission, so that the job may have its record.
	Repeated bool
}

// notice is a message of the waiter. At most one field is set.
type notice struct {
	Say      string    `json:",omitempty"`
	Accepted *Accepted `json:",omitempty"`
	Failure  *failure  `json:",omitempty"`
}

// Accepted describes a job that the waiter has stored.
type Accepted struct {
	// Machines are those that are eligible, and LeftOut says why others are not.
	Machines, LeftOut []string
}

// failure is the error of a job that was not submitted, with what a command needs to explain it.
type failure struct {
	Text string
	// Code and Question are those of a *lifecycle.Error.
	Code     int
	Question *wire.Question
	Duration *lifecycle.DurationError
	// Wire and the next fields are those of a *client.Error.
	Wire             *wire.Error
	Status, Attempts int
	Endpoint         string
}

func failureOf(err error) *failure {
	f := &failure{Text: err.Error()}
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
