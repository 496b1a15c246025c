// Restore-drill simulates the loss of a whole cluster on one machine. Three
// nodes with certificates and join tokens accept writes while an archive is
// taken. Then all are killed, and a new cluster of three is restored from the
// archive. It checks that:
//
//   - every write acknowledged up to the archive's index is present;
//   - all three nodes have the archive's state, except for the numbers that a
//     restore raises and the ids that it skips;
//   - the pool gives out no address that a lost claim has, and that claim can
//     get its address back by name;
//   - a client that uses an old generation gets a conflict, and a request
//     recorded in the archive is not executed again;
//   - an archive with one flipped bit and a non-empty directory are rejected,
//     and leave nothing behind.
//
// Run it as "go run ./scripts/ci/restore-drill". It uses only loopback and
// removes what it creates.
package main
