package waiter

import (
	"context"
	"errors"
	"net"
	"testing"
)

// A released waiter checks only the first order, and a retry can mix jobs with and without a new feature.
func TestFirstOrderHasTheFormatOfTheWholeSubmission(t *testing.T) {
	unreachable := func(context.Context) (net.Conn, error) { return nil, net.ErrClosed }
	for requeue, want := range []int{orderFormat, featureFormat} {
		s := Submission{Orders: []*Order{{}, {Requeue: requeue}}}
		err := s.Send(t.Context(), unreachable, nil, nil)
		if got := s.Orders[0].Format; got != want || !errors.Is(err, net.ErrClosed) {
			t.Errorf("with --requeue %d for the second job: got the format %d and the error %v, want %d and %v", requeue, got, err, want, net.ErrClosed)
		}
	}
}

// A waiter of an earlier release would drop the need, and start the job without a wrapper.
func TestOrderWithAWrapperHasItsOwnFormat(t *testing.T) {
	o := &Order{Requeue: 1}
	o.Job.Needs.Wrapper = true
	if o.Format = o.formatFrom(sharingFormat); o.Format != wrapperFormat || !o.hasKnownFormat() {
		t.Errorf("got the format %d, want %d as a known one", o.Format, wrapperFormat)
	}
}
