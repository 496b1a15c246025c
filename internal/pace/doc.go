// Package pace decides, from measured times, whether a batch of calls waits for the batches in flight.
//
// If processors are the limit, waiting is better: the next batch grows, and its calls share its cost.
// If a batch spends its time on the network, waiting only adds to each call's latency. A Pacer tells
// the two apart by the time of recent batches that neither their calls nor a flush account for. It
// then spreads a limited number of batches evenly over one round trip.
//
// Only speed depends on these decisions.
//
// # Known limits
//
// A sender of more than about 6,000 calls a second waits at any distance; see callCost.
// A receiver that others overload looks like a distant one, and gets smaller batches.
package pace
