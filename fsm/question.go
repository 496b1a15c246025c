package fsm

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/treenode/treenode/fsm/tree"
)

// A question is a claim that does not say where: whoever proposes it chooses the places,
// and the log has an ordinary claim. What the machine remembers under the request id is
// the fingerprint of that claim then, not of what was asked. So a choice goes into the log
// with a note: a command that changes nothing, under an id that follows from the request
// id, the question and the fingerprint of the choice. That it was executed proves which
// question the request id was used for. It takes a place in the memory of answers, too.
//
// A choice that another change overtook is refused, and a refusal is remembered as any
// answer. The next choice goes by an id that follows from the request id and the question,
// and so on: at most one of them is ever accepted, whoever proposes, since none is proposed
// before the one before it was refused.

// NoteName is what a note is called where a command's operations are listed.
const NoteName = "question"

// Question is the fingerprint of what was asked.
type Question [32]byte

// derive makes a request id that is remembered as long as the given one is.
func (q Question) derive(id tree.UUID, what byte, of []byte) tree.UUID {
	b := append(append(append([]byte{what}, id[:]...), q[:]...), of...)
	sum := sha256.Sum256(b)
	made := tree.UUID(sum[:16])
	copy(made[:6], id[:6]) // its time
	made[6] = id[6]&0xf0 | made[6]&0x0f
	made[8] = 0x80 | made[8]&0x3f
	return made
}

// The first byte of what ids are derived from.
const (
	ofNote  = 1
	ofAgain = 2
)

func (q Question) noteID(id tree.UUID, choice fingerprint) tree.UUID {
	return q.derive(id, ofNote, choice[:])
}

// Note returns the encoded command that goes into the same entry as the first choice
// made for a request id, which choice is, encoded.
func (q Question) Note(id tree.UUID, choice []byte) []byte {
	c := &codec{}
	c.command(&Command{RequestID: q.noteID(id, fingerprintOf(choice))})
	return c.buf
}

// IsNote reports whether a command is such a note. No other is without an operation.
func (cmd *Command) IsNote() bool { return len(cmd.Txn.Ops) == 0 }

// Asked tells what became of a question that came under a request id: the answer, which
// may be a refusal of the id, or the id to propose a choice by. Where that is the request
// id itself, a note has to go with the choice.
func (v *View) Asked(id tree.UUID, q Question) (answer *Result, next tree.UUID, err error) {
	refuse := func(e *tree.Error) (*Result, tree.UUID, error) {
		return &Result{Index: v.Index, Revision: v.Tree.Revision(), Refused: e}, id, nil
	}
	known, refused := v.lookUp(id)
	switch {
	case refused != nil:
		return refuse(refused)
	case known == nil:
		return nil, id, nil
	}
	note, refused := v.lookUp(q.noteID(id, known.print))
	switch {
	case refused != nil:
		return refuse(refused)
	case note == nil:
		return refuse(reused(id))
	}
	for again := uint64(1); ; again++ {
		r, err := known.result()
		if err != nil || r.Refused == nil {
			return &r, id, err
		}
		next = q.derive(id, ofAgain, binary.BigEndian.AppendUint64(nil, again))
		if known, refused = v.lookUp(next); refused != nil {
			return refuse(refused)
		}
		if known == nil {
			return nil, next, nil
		}
	}
}

// Executed reports whether the view remembers that exactly this encoded command was executed
// under the request id, so that proposing it again only repeats the result.
func (v *View) Executed(id tree.UUID, encoded []byte) bool {
	known, _ := v.lookUp(id)
	return known != nil && known.print == fingerprintOf(encoded)
}

// lookUp returns the answer of an id whatever its command was, or a refusal, or neither
// for one that was certainly not executed.
func (v *View) lookUp(id tree.UUID) (*answer, *tree.Error) {
	for _, of := range [...]*requests{&v.requests, &v.clusterRequests} {
		if a, known := of.byID.Get(id); known {
			return a, nil
		}
	}
	_, _, refused := v.find(id, fingerprint{})
	if refused != nil && refused.Code == tree.CodeRequestIDInFuture {
		return nil, nil // the log's time stands still while nothing is written; see TooEarly
	}
	return nil, refused
}

// TooEarly returns the rejection of a request id that is too far ahead of the cluster's time now,
// or nil. Asked cannot tell, because a view knows only the time of its last entry.
func (v *View) TooEarly(id tree.UUID, now tree.Time) *tree.Error {
	later := *v
	later.logTime = max(v.logTime, now)
	if _, _, refused := later.find(id, fingerprint{}); refused != nil && refused.Code == tree.CodeRequestIDInFuture {
		return refused
	}
	return nil
}
