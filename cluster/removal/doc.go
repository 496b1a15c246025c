// Package removal keeps a large removal from exhausting a node's memory.
//
// Until a removal is complete, the node holds the old state, the new one, and a record of every change. A removal
// that does not fit would get the node killed, and again at each start, because it is in the log by then. So the
// leader estimates its [Cost] first, and so does a node that only tries it.
//
// # Known limits
//
// Claims that a change names cost nothing, so that no release or expiry is refused. Only the change's size limits them.
//
// Moves cost nothing, although one to another tree copies each descendant, and one into a removed subtree adds to it.
//
// Held ids cost nothing if their pool is removed with its ancestor, or omitted by a populate.
//
// If overlapping removals in one change add up to more records than exist, the later operations cost nothing.
//
// If the removed providers were created in turn with many others, they can need half as much again as their cost.
// The margin of memlimit.Free covers that.
//
// A trial and a real removal that begin at the same moment both count on the same free memory.
package removal
