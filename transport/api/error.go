package api

import (
	"context"
	"errors"
	"fmt"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// internalFailure stands in for a cause that only the node's log may show.
const internalFailure = "internal error; an administrator can find the cause in the node's log"

// reject returns an API error. Its kind is derived from the code.
func reject(code wire.Code, field, format string, args ...any) *wire.Error {
	return &wire.Error{Kind: wire.KindOf(code), Code: code, Message: fmt.Sprintf(format, args...), Field: field}
}

// withReason sets the reason and the rejected value of e, and returns e.
func withReason(e *wire.Error, reason wire.Reason, value string) *wire.Error {
	e.Reason, e.Value = reason, excerpt(value)
	return e
}

// unknownTerm rejects the name of a resource class or a trait. suggestion is a result of didYouMean.
func unknownTerm(code wire.Code, field, name, suggestion string) *wire.Error {
	kind, reason := "resource class", wire.ReasonMisspelled
	if code == wire.CodeTraitNotFound {
		kind = "trait"
	}
	if suggestion == "" {
		reason = ""
	}
	return withReason(reject(code, field, "no %s %q%s", kind, excerpt(name), suggestion), reason, name)
}

// wireError converts err to the error that the client receives. An error of an unknown type is a bug,
// and its text is withheld because it could contain anything.
func wireError(err error) *wire.Error {
	var apiErr *wire.Error
	var treeErr *tree.Error
	var clusterErr *cluster.Error
	switch {
	case errors.As(err, &apiErr):
		return apiErr
	case errors.As(err, &treeErr):
		return fromTree(treeErr)
	case errors.As(err, &clusterErr):
		return fromCluster(clusterErr)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		// Mutations never get here: Propose reports their outcome as a *cluster.Error.
		return reject(wire.CodeDeadline, "", "the request ran out of time")
	}
	return reject(wire.CodeInternal, "", internalFailure)
}

func fromTree(e *tree.Error) *wire.Error {
	code := wire.Code(e.Code.String())
	if !wire.Known(code) {
		code = wire.CodeInternal
	}
	apiErr := reject(code, e.Field, "%s", e.Message)
	apiErr.Provider, apiErr.Consumer = e.Provider, e.Consumer
	if e.Code == tree.CodeClaimWithoutEnd {
		// Reworded here, because the message from fsm is replicated state and cannot change between versions.
		apiErr.Message = fmt.Sprintf("claim %s has no expiry, and cannot be given one", e.Consumer)
	}
	apiErr.Reason, apiErr.Value = apiErr.Why() // the state stores no reason with a rejection
	if e.Op >= 0 {
		apiErr.Op = &e.Op
	}
	if l := e.Limit; l != nil {
		apiErr.Limit = &wire.LimitExceeded{Limit: wire.Limit{Project: l.Project, ResourceClass: l.Class, Limit: l.Limit, Used: l.Used}, More: l.More, User: l.User}
	}
	for _, c := range e.Conflicts {
		conflict := wire.Conflict{Precondition: c.Precondition, Provider: c.Provider, Consumer: c.Consumer}
		if !c.Structural {
			conflict.Want = &c.Want
		}
		if !c.Structural && !c.Missing {
			conflict.Have = &c.Have
		}
		apiErr.Conflicts = append(apiErr.Conflicts, conflict)
	}
	return apiErr
}

func fromCluster(e *cluster.Error) *wire.Error {
	code := wire.Code(e.Code)
	if !wire.Known(code) {
		code = wire.CodeInternal
	}
	message := e.Message
	if e.Err != nil {
		message = fmt.Sprintf("%s: %v", message, e.Err)
	}
	return reject(code, "", "%s", message)
}
