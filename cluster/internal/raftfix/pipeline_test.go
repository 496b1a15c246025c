package raftfix

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// Raft stops reading from a pipeline after the first failure, but may still be
// sending. The sender must not block forever, or that follower would get no more
// entries and Raft could not shut down.
func TestPipelineClosesAfterFinalResponse(t *testing.T) {
	for _, c := range []struct {
		name      string
		resp      raft.AppendEntriesResponse
		written   error
		delivered bool
	}{
		{"refused", raft.AppendEntriesResponse{Term: 1}, nil, true},
		{"a later term", raft.AppendEntriesResponse{Term: 2, Success: true}, nil, true},
		{"not on this disk", raft.AppendEntriesResponse{Term: 1, Success: true}, errors.New("the disk failed"), false},
	} {
		runVirtual(t, c.name, func(t *testing.T) {
			p := newPair(t, Hooks{Written: func(uint64, <-chan struct{}) error { return c.written }})
			follower, leader := p.follower, p.leader
			done := make(chan struct{})
			defer close(done)
			go func() {
				for {
					select {
					case r := <-follower.Consumer():
						r.Respond(&c.resp, nil)
					case <-done:
						return
					}
				}
			}()
			pipeline, err := leader.AppendEntriesPipeline("f", follower.LocalAddr())
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = pipeline.Close() }()
			ended := make(chan error, 1)
			go func() {
				for {
					_, err := pipeline.AppendEntries(&raft.AppendEntriesRequest{
						Term: 1, Entries: []*raft.Log{{Index: 1, Term: 1}},
						ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("leader"), Addr: []byte(leader.LocalAddr()),
					}, &raft.AppendEntriesResponse{})
					if err != nil {
						ended <- err
						return
					}
				}
			}()
			if c.delivered {
				f := <-pipeline.Consumer()
				if f.Error() != nil || f.Response().Term != c.resp.Term {
					t.Errorf("the answer is %+v, %v", f.Response(), f.Error())
				}
			}
			select {
			case <-ended:
			case <-time.After(10 * time.Second):
				t.Error("it goes on sending, or waits")
			}
			select {
			case f := <-pipeline.Consumer():
				t.Errorf("another answer came: %+v", f.Response())
			default:
			}
		})
	}
}
