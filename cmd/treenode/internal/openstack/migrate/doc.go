// Package migrate copies the entire content of a resource provider service. It
// imports into a cluster from any Placement API or from a stream of JSON lines, and
// exports a cluster to such a stream.
//
// # Method
//
// An import reads both sides completely, compares them, and writes the difference
// in transactions (NewPlan, Plan.Apply). An interrupted run therefore needs no
// checkpoint: the next run reads again and writes what is still missing.
//
// # Guarantees
//
//   - A cluster is read at a single revision, or not at all.
//   - A Placement source is read repeatedly until a pass finds no change. A change
//     is detected through generations, names, parents and allocations. Only
//     aggregates can change without affecting those, through clients older than
//     microversion 1.19.
//   - Obstacles are found before anything is written.
//   - Providers keep their UUIDs and are created parents first. Consumers keep
//     their project, user, type and allocation order. A consumer that holds more
//     than its provider now has is copied unchanged.
//   - Each generation ends up equal to the source's, or higher if the import needed
//     more writes. So a generation that a client read from the source is either
//     still valid or causes a conflict. It never matches different content.
//   - A truncated or modified stream is rejected, with the line number.
//   - Errors never contain secrets.
//
// # Known limits
//
//   - Creation and modification times are those of the import.
//   - If two providers swap names or positions between runs, the cluster rejects
//     the change. Rename or move one of them by hand.
//   - All pools between which ranges move are written in one transaction, which must fit the cluster's limits.
//   - An import holds both sides in memory, at about 2 KiB per provider and 1 KiB
//     per consumer. An export does not; see Export.
package migrate
