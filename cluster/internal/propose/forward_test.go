package propose

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/cluster/peer"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// Results that do not fit into the response are reported as errs.OutcomeUnknown, so that their callers
// retry.
func TestForwardResponseSizeLimit(t *testing.T) {
	// Use one result that nearly fills the response, then small ones. Encoding many large results takes
	// minutes under the race detector.
	sized := func(bytes int) fsm.Result {
		return fsm.Result{Revision: 7, Effect: tree.Effect{Created: make([]tree.UUID, bytes/len(tree.UUID{}))}}
	}
	const small = 16 << 10
	large := sized(maxForwardResponseBytes - 3*small)
	resp := appendResult(nil, large, nil)
	for range maxBatchCommands - 1 {
		resp = appendResult(resp, sized(small), nil)
	}
	if len(resp) > peer.CallBytesMax {
		t.Fatalf("%d bytes, a call carries %d", len(resp), peer.CallBytesMax)
	}
	results, err := decodeResults(resp, maxBatchCommands)
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range results {
		var e *errs.Error
		switch {
		case i <= 2 && (r.err != nil || r.result.Revision != large.Revision):
			t.Errorf("result %d: %v", i, r.err)
		case i > 3 && (!errors.As(r.err, &e) || e.Code != errs.OutcomeUnknown):
			t.Fatalf("result %d: %v", i, r.err)
		}
	}
}

// fakeSpan is a Span that holds only its span context.
type fakeSpan []byte

func (c fakeSpan) Carry() []byte                   { return c }
func (fakeSpan) Part(string, time.Time, time.Time) {}
func (fakeSpan) Set(string, uint64)                {}
func (fakeSpan) End(error)                         {}

// FuzzForward checks that decoding forwarded requests and responses never panics, and that decoding a
// request loses nothing.
func FuzzForward(f *testing.F) {
	src := &source{fsm.Origin{User: "u", Project: "p", Action: "a", Request: "r"}, []string{"admin", "reader"}, []string{"user_domain_id=default"}}
	f.Add(encodeForward([]*proposal{{command: []byte("a"), trace: &proposalTrace{span: fakeSpan("t")}}, {command: nil, source: src}}))
	f.Add(appendSource(nil, src))
	f.Add(appendResult(appendResult(nil, fsm.Result{}, nil), fsm.Result{}, errs.New(errs.Busy, nil, "%s", strings.Repeat("x", 600))))
	f.Fuzz(func(t *testing.T, b []byte) {
		if commands, err := decodeForward(b); err == nil {
			group := make([]*proposal, len(commands))
			for i, c := range commands {
				group[i] = &proposal{command: c.command}
				if len(c.span) > 0 {
					group[i].trace = &proposalTrace{span: fakeSpan(c.span)}
				}
				// Skip origins with unknown fields, which decoding ignores.
				if group[i].source, err = decodeSource(c.origin); err != nil || !bytes.Equal(appendSource(nil, group[i].source), c.origin) {
					group = nil
					break
				}
			}
			if again := encodeForward(group); group != nil && !bytes.Equal(again, b) {
				t.Errorf("%x is read as %x", b, again)
			}
		}
		if s, err := decodeSource(b); err == nil {
			if again, err := decodeSource(appendSource(nil, s)); err != nil || !reflect.DeepEqual(again, s) {
				t.Errorf("%x is read as %+v, and that as %+v, %v", b, s, again, err)
			}
		}
		for commands := range 4 {
			if results, err := decodeResults(b, commands); err == nil && len(results) != commands {
				t.Errorf("%d results of %d commands", len(results), commands)
			}
		}
	})
}
