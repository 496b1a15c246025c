// Package removal keeps a large removal from exhausting a node's memory.
//
// Until a removal is complete, the node holds the old state, the new one, and a record of every change. A removal
// that does not fit would get the node killed, and again at each start, because it is in the log by then. So the
// leader estimates its [Cost] first, and so does a node that only tries it.
//
// # Known limits
//
// The cost is estimated from the state before the transaction. It omits providers that the transaction first moves
// into a removed subtree, and consumers that it removes by claiming nothing for them.
//
// A trial and a real removal that begin at the same moment both count on the same free memory.
package removal
