// Package check decides whether a recorded history of a cluster satisfies the
// store's guarantees.
//
// # What is checked
//
//   - Writes, rejections and linearizable reads are linearizable: porcupine
//     finds an order that a model of the store (State) explains. All providers
//     and consumers form one object, so an operation that spans several stays
//     atomic. An operation of unknown outcome may take effect at any later
//     time, or never.
//   - Stale and session reads return a state of that same order that existed
//     before they returned. A session read is at least as new as its minimum
//     index.
//   - No acknowledged change is lost or applied twice, no provider with a
//     constant inventory exceeds its capacity, and no read sees half of a
//     transaction. These are also checked directly, because such a finding is
//     more useful than "not linearizable".
//   - Each unit of a numbered inventory that a claim holds has an id of its own,
//     and a claim keeps its ids. Which free id it gets is not checked.
//   - An amendment changes the claim as it is at the amendment's revision, so one
//     that applies twice, or undoes a concurrent change, has no order.
//   - A claim that moves keeps its condition, and a migration has its two sides
//     until one is dropped. The model does not choose, so only one machine fits
//     each move. Other searches are left to cluster/simulation.
//   - A claim that waited in the queue is an ordinary write: one call makes at
//     most one claim, within the pool's capacity and its project's limit. The
//     order in which claimants are served is not checked.
//   - Uses judges another kind of record, the log that jobs and cleaners keep of
//     their work: no job gets a thing that is dirty or resting.
//
// # How the search stays short
//
// Every response carries a revision, which counts accepted changes. The model
// counts them too, so an acknowledged change fits exactly one position, and one
// of unknown outcome fits only a revision that no acknowledged write created.
// This only makes the check stricter: any order found is also valid without
// revisions.
//
// # Known limits
//
// A search that times out is reported as undecided. Its time can grow
// exponentially with the number of revisions that several writes of unknown
// outcome could have created.
//
// A history must end with a linearizable read, because no write is assumed to
// take effect after the highest revision in any response.
//
// A move of a provider out of the subtree of another, while a claim has both, may
// be accepted or rejected. cluster/simulation checks that no claim is parted from
// its pool.
//
// Wall-clock times, names, the traits of providers, and aggregates are not modelled.
package check
