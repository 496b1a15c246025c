// Command postgres-load measures how fast callers take an id from a pool and give it back, in treenode
// and in PostgreSQL. scripts/side-by-side-postgres builds it, starts PostgreSQL, and runs it.
//
// treenode has three nodes with default settings, and keeps the pool in three ways. As a range, it is one
// numbered inventory, which Claim names. A found range is the same, but ClaimFound searches for it. As
// providers, each id is a child of one parent, and ClaimFound searches for one. The callers are goroutines
// that share one Go client.
//
// PostgreSQL has a primary and two standbys, a row for each id, and a partial index of the free rows. Its callers share
// a pool of connections, and claim with one prepared UPDATE that uses FOR UPDATE SKIP LOCKED. Both
// stores respond once a write is on two disks.
//
// Each pool is measured when it is 0%, 50%, 99% and 100% full, with 1 and with 64 callers. The same
// random ids are taken in all stores. A rate counts pairs of a claim and its release. Each id that a
// store gives out is checked against all that are held. The last 1% is claimed by 64 callers who keep
// their ids.
//
// In a full pool, the rate counts refusals. treenode explains each of them and PostgreSQL does not, so
// these cases are reported separately.
//
// Every case is printed when it has been measured. A table of geometric means follows, for scripts/figures.
//
// This is a separate module, so that treenode does not depend on pgx.
//
// # Known limits
//
// The load shares the machine's CPUs with both stores.
//
// At 99%, a small pool has fewer free ids than callers. Refusals then take time, but do not count.
//
// PostgreSQL is vacuumed after each filling, so a long run may be slower. It has no failover here, and
// no safe retry of a claim whose response was lost.
package main
