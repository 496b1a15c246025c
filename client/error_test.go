package client

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// Every code of the wire comes out as its kind, however it is wrapped.
func TestKinds(t *testing.T) {
	is := map[wire.Kind][2]func(error) bool{
		wire.Rejected:   {IsRejected, func(err error) bool { e, _ := errors.AsType[*Error](err); return e.IsRejected() }},
		wire.NotApplied: {IsNotApplied, func(err error) bool { e, _ := errors.AsType[*Error](err); return e.IsNotApplied() }},
		wire.Unknown:    {IsUnknown, func(err error) bool { e, _ := errors.AsType[*Error](err); return e.IsUnknown() }},
		wire.Internal:   {IsInternal, func(err error) bool { e, _ := errors.AsType[*Error](err); return e.IsInternal() }},
	}
	for _, code := range wire.Codes() {
		err := fmt.Errorf("wrapped: %w", &ConflictError{err: errorf(code, "field", "said so")})
		if CodeOf(err) != code || KindOf(err) != wire.KindOf(code) {
			t.Errorf("%s is read as %s (%s)", code, CodeOf(err), KindOf(err))
		}
		for kind, predicates := range is {
			for _, p := range predicates {
				if p(err) != (kind == wire.KindOf(code)) {
					t.Errorf("%s is taken for %s", code, kind)
				}
			}
		}
	}
	for _, err := range []error{nil, errors.New("x")} {
		if KindOf(err) != "" || CodeOf(err) != "" {
			t.Errorf("%v has kind %q and code %q, want neither", err, KindOf(err), CodeOf(err))
		}
		if IsRejected(err) || IsUnknown(err) {
			t.Errorf("%v: IsRejected() = %t, IsUnknown() = %t; want neither", err, IsRejected(err), IsUnknown(err))
		}
	}
}

func TestErrorText(t *testing.T) {
	err := &Error{WireError: &wire.Error{Kind: wire.NotApplied, Code: wire.CodeBusy, Message: "a queue is full"}, Attempts: 3, Endpoint: "http://a:1", cause: errors.New("the end")}
	for _, part := range []string{"busy", "not_applied", "a queue is full", "3 attempts", "http://a:1", "the end"} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q does not say %q", err, part)
		}
	}
}

func TestErrorsIs(t *testing.T) {
	outcomes := map[Kind]error{Rejected: ErrRejected, NotApplied: ErrNotApplied, Unknown: ErrOutcomeUnknown}
	suffixes := map[string]error{
		"_not_found": ErrNotFound, "_exists": ErrExists, "_in_use": ErrInUse, "conflict": ErrConflict,
		"capacity_exceeded": ErrCapacityExceeded, "nothing_fits": ErrNothingFits, "limit_exceeded": ErrLimitExceeded,
		"invalid": ErrInvalid, "too_large": ErrTooLarge, "unauthenticated": ErrUnauthenticated, "forbidden": ErrForbidden,
		"no_leader": ErrNoLeader, "changes_gone": ErrChangesGone, "request_id_expired": ErrRequestIDExpired,
	}
	others := map[Code]error{CodeDuplicateName: ErrExists, CodeProviderHasChild: ErrInUse, CodeMalformed: ErrInvalid}
	for _, code := range wire.Codes() {
		err := fmt.Errorf("wrapped: %w", &ConflictError{err: errorf(code, "", "")})
		for kind, target := range outcomes {
			if got, want := errors.Is(err, target), kind == wire.KindOf(code); got != want {
				t.Errorf("errors.Is(%s, %v) = %v, want %v", code, target, got, want)
			}
		}
		for suffix, target := range suffixes {
			if got, want := errors.Is(err, target), strings.HasSuffix(string(code), suffix) || errors.Is(others[code], target); got != want {
				t.Errorf("errors.Is(%s, %v) = %v, want %v", code, target, got, want)
			}
		}
	}
}
