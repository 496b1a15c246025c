// Package usagereport computes how busy the GPUs were and how long jobs waited, for "treenode usage --report" and the page.
//
// The audit log says which GPUs existed and were claimed at each time. The record of a claim's job adds its wait and
// its mean utilization, which is spread evenly over the time of the claim.
//
// The work of an interrupted part is unknown. No field can carry it to the next part, because the store keeps nothing of
// such a part's outcome, and the waiter learns of the outcome only from the store.
//
// A GPU that was removed in a gap of the audit log adds its claims, but no capacity.
package usagereport
