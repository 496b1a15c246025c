package reloader

import (
	"errors"
	"fmt"
	"slices"
	"testing"
)

// fakeFile is a file whose content is rejected while applyErr is set.
type fakeFile struct {
	Reloader
	content, inUse string
	applyErr       error
	reported       []string
}

func newFakeFile(t *testing.T) *fakeFile {
	f := &fakeFile{content: "first"}
	f.Read = func() (Version, error) {
		return Version{Content: []byte(f.content), Apply: func() error {
			if f.applyErr == nil {
				f.inUse = f.content
			}
			return f.applyErr
		}}, nil
	}
	f.Report = func(_ bool, err error) {
		if err != nil {
			f.reported = append(f.reported, err.Error())
		}
	}
	if err := f.Load(); err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *fakeFile) pollTimes(n int) {
	for range n {
		f.Poll(false)
	}
}

func TestValidPartOfFileIsNotApplied(t *testing.T) {
	f := newFakeFile(t)
	for _, step := range []struct{ content, want string }{{"", "first"}, {"sec", "first"}, {"second", "first"}, {"second", "second"}} {
		f.content = step.content
		f.pollTimes(1)
		if f.inUse != step.want {
			t.Errorf("after a poll that read %q, %q is in use, want %q", step.content, f.inUse, step.want)
		}
	}
}

// An administrator may undo a change, for example by removing a token that they have just added.
func TestEarlierContentIsAppliedAgain(t *testing.T) {
	f := newFakeFile(t)
	for _, f.content = range []string{"second", "first", "second"} {
		f.pollTimes(2)
		if f.inUse != f.content {
			t.Errorf("%q is in use, want %q", f.inUse, f.content)
		}
	}
}

func TestUnchangedContentIsRetried(t *testing.T) {
	f := newFakeFile(t)
	f.content = "second"
	for attempt := range 3 {
		f.applyErr = fmt.Errorf("attempt %d", attempt)
		f.pollTimes(2)
	}
	if want := []string{"attempt 0"}; !slices.Equal(f.reported, want) || f.Failure() == nil {
		t.Errorf("got the reports %q and the failure %v, want %q and a failure", f.reported, f.Failure(), want)
	}
	f.applyErr = nil
	f.pollTimes(2)
	if f.inUse != "second" || f.Failure() != nil {
		t.Errorf("%q is in use with the failure %v, want \"second\" without one", f.inUse, f.Failure())
	}
}

func TestDistinctErrorsAreReportedOnce(t *testing.T) {
	f := newFakeFile(t)
	a, b := errors.New("a"), errors.New("b")
	for i, err := range []error{a, a, b, nil, b} {
		f.content, f.applyErr = fmt.Sprint(i), err
		f.pollTimes(3)
	}
	if want := []string{"a", "b", "b"}; !slices.Equal(f.reported, want) {
		t.Errorf("got the reports %q, want %q", f.reported, want)
	}
}

func TestInterdependentFilesMayMismatchBriefly(t *testing.T) {
	f := newFakeFile(t)
	f.Interdependent = true
	f.content, f.applyErr = "new certificate, old key", errors.New("mismatch")
	f.pollTimes(mismatchPolls)
	if len(f.reported) > 0 || f.Failure() != nil {
		t.Errorf("at first, got the reports %q and the failure %v, want none", f.reported, f.Failure())
	}
	f.pollTimes(1)
	if len(f.reported) != 1 || f.Failure() == nil {
		t.Errorf("later, got the reports %q and the failure %v, want one of each", f.reported, f.Failure())
	}
}
