package client

import (
	"slices"
	"strconv"
	"testing"
)

func TestFullCallQueueMergesChanges(t *testing.T) {
	q := newCallQueue()
	var got [][2]int
	handler := func(before, after *int) { got = append(got, [2]int{*before, *after}) }
	const changes = 2 * maxSeparateCalls
	for i := range changes {
		queueChange(q, handler, "counter", new(i), new(i+1))
	}
	for i := range 100 { // objects that come and go while the queue is full leave nothing in it
		queueChange(q, handler, strconv.Itoa(i), nil, new(i))
		queueChange(q, handler, strconv.Itoa(i), new(i), nil)
	}
	done := make(chan struct{})
	close(done)
	q.run(t.Context(), done)
	want := [][2]int{{maxSeparateCalls - 2, maxSeparateCalls - 1}, {maxSeparateCalls - 1, changes}}
	if len(got) != maxSeparateCalls || !slices.Equal(got[len(got)-2:], want) || len(q.latest) > 0 {
		t.Errorf("%d calls, ending with %v, and %d left; want %d, ending with %v", len(got), got[len(got)-2:], len(q.latest), maxSeparateCalls, want)
	}
}

func TestMergedChangeStaysAheadOfOnSync(t *testing.T) {
	q := newCallQueue()
	const objects = maxSeparateCalls + 10
	added, addedAtSync := 0, 0
	handler := func(before, _ *int) {
		if before == nil {
			added++
		}
	}
	for i := range objects {
		queueChange(q, handler, strconv.Itoa(i), nil, new(0))
	}
	q.queueSync(func(error) { addedAtSync = added }, nil)
	queueChange(q, handler, "5", new(0), new(1))
	done := make(chan struct{})
	close(done)
	q.run(t.Context(), done)
	if addedAtSync != objects {
		t.Errorf("OnSync came after %d additions, want %d", addedAtSync, objects)
	}
}
