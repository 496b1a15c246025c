package api

import (
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// queryScope is the state that a search or usage query runs on.
type queryScope struct {
	tree    *tree.State
	state   wire.State // the real state, as reported in the response
	release func()     // releases the search slot
}

// beginQuery acquires a search slot and returns the current state or, if after is not nil, the state
// that would result from that transaction.
func (c *call) beginQuery(after *wire.Txn) (*queryScope, error) {
	view, err := c.view()
	if err != nil {
		return nil, err
	}
	release, err := c.acquireSearchSlot()
	if err != nil {
		return nil, err
	}
	b := &queryScope{tree: view.Tree, state: stateOf(view), release: release}
	if after == nil {
		return b, nil
	}
	b.tree, err = c.applyWhatIf(view.Tree, *after)
	if err != nil {
		release()
		return nil, err
	}
	return b, nil
}

// applyWhatIf applies a transaction to a private copy of the state. The caller needs the rights to run
// the transaction, because its errors reveal what exists.
func (c *call) applyWhatIf(s *tree.State, t wire.Txn) (*tree.State, error) {
	id, err := c.s.newRequestID()
	if err != nil {
		return nil, err
	}
	txn, rejected := convert(id, t)
	if rejected != nil {
		return nil, prefixField("after", rejected)
	}
	if _, err := c.authorizeTxn(txn); err != nil {
		return nil, err
	}
	c.setCordonAuthor(txn.Ops)
	next, _, err := s.Apply(c.s.node.Now(), txn, nil)
	if err == nil {
		return next, nil
	}
	e, ok := err.(*tree.Error) //nolint:errorlint // rejections are never wrapped
	if !ok {
		return nil, err
	}
	rejected = fromTree(e)
	translateErrorField(rejected, t)
	return nil, prefixField("after", rejected)
}
