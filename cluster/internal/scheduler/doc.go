// Package scheduler decides which waiting claims start, and what is kept for those that can't.
//
// It has no goroutine, lock or clock, and knows nothing of clients. Its decisions follow from its entries
// and from the [Input] of each round. Package waitqueue runs it on the leader.
//
// # Terms
//
//   - An entry is a waiting [Claim] with its [Arrival].
//   - A shape is what a claim requests, whoever asks and for however long. Claims of one shape fit on the
//     same states.
//   - A group is the entries of one shape, project and person, within the same jobs, in order of arrival.
//     Submitted jobs have groups of their own.
//   - A declared end is when a claim will have given back its resources, including its grace period. A claim
//     with only a lease ends at an unknown time. A claim with neither is endless. Forecasts and backfill also expect
//     a claim to end after a notice for idle GPUs. See ends.go, and leftover.go for what is dirty or resting.
//   - A plan is the resources on which a claim will fit once the claims in its way have ended. It has a part for
//     each class on each machine. A reservation is a plan in force for one round. Its free resources are idle.
//   - A share is the part of a project's or user's limit that is set aside for an entry.
//   - An outer job is a job from within which a claim is made. It can't end while the claim waits. An entry is stuck if
//     it can't start before such a job has ended. The claim is nested if it has a lease, and so ends with that job.
//   - A window is the latest declared end with which a claim can start now, by backfill.
//   - A verdict says whether waiting can help a shape at all.
//
// # A round
//
// A [Round] visits the entries in order (order.go), on states that it derives from the real one:
//
//	base   the real state, with the claims that are proposed, and with stand-ins for what is [Occupied]
//	open   base, with the claims that the round has accepted
//	state  open, without what earlier entries have reserved
//
// An entry is accepted if it is within its limits beside the earlier entries' shares (shares.go), and fits on state. It
// is rejected if it would not fit on idle machines (verdict.go), or exceeds a limit by itself. In the second case, a
// submitted job that was accepted earlier keeps waiting, with no reservation or share (above.go). Any other entry blocks
// its group, so a round's cost depends on the number of groups and not of entries:
//
//   - The first entry of a shape that finds no room reserves the machines that will have room first (plan.go,
//     reservation.go), and its share of the limits. It keeps only as much as it needs. In the fair order,
//     entries that compete for the same machines have one reservation.
//   - An entry that a limit blocks gets its share, but reserves no machine.
//   - An entry that no end can help keeps nothing. That includes one that needs an id while the pools are closed.
//   - An entry that waits for a held lock or in a full pool finds nothing to keep, and the next rounds pass over its group (park.go).
//
// A later entry may use a reservation or a share only if the expected ends show that this can't delay the earlier entry
// (backfill.go). Transactions that do not wait are checked against the same round (admit.go).
//
// # The forecast
//
// A [Simulation] plays the same rounds forward on a copy, at each time when one may decide otherwise. Its [Forecast] is the
// only source of the order that people see, of expected starts, and of the advice about shorter durations.
//
// # Between rounds
//
// Each round decides afresh, except for parked groups and one rule: a reservation stays on its machines unless others are certain to have
// room sooner. In the fair order, and behind other reservations, this holds only while the entry also waits for a pool.
// A new leader plans afresh. All else that the scheduler keeps is either the explanation of the
// latest round, or a cache. cache.go lists the caches and what each depends on. They do not change what a
// round decides, unless the caller's [Pacer] postpones the work of refreshing one.
//
// A caller that postpones a round can still serve the claims for classes that no other entry waits for (uncontested.go).
//
// # Estimates
//
//   - Each GPU that a user gets in a round adds ten minutes to their score for the rest of that round, so that users
//     with similar scores share the GPUs.
//   - A GPU that was refused, or is used without a claim, is planned for an hour as if a job without an end had it.
//     After that, plans leave it out.
//   - An extension of a backfilled job beyond the forecast is refused whenever a reservation might have to wait for it.
//
// # Pools
//
// A plan reads only a sample of a large pool of things (pool.go, crowd.go), so its cost does not depend on the pool's size.
// Each class has a sample of its own, and neither plans nor forecasts read a pool's claims for other classes. These cases
// still make a quick pass over the holds of a class, or read all of a pool:
//
//   - a backfill in the pool, an extension of one, and a forecast;
//   - a plan that chooses among several large pools, or whose sample has an endless claim;
//   - ids that are shared through aggregates, which every search for their class reads.
//
// An entry that needs GPUs and something from a pool, such as a licence, keeps its GPUs reserved on one machine while it
// waits for the pool. The next entry reserves GPUs on another machine.
package scheduler
