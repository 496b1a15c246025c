// Package replacement tracks which members have replaced which, and decides which of the
// replaced ones vote. It does no I/O: package membership carries out the decisions.
//
// A member without a record is an ordinary voter, a newcomer that is catching up, or
// a node that is configured as a non-voter. The others are in one of three states:
//
//	newcomer ── makes an odd cluster even ──▶ Surplus ── a voter goes missing, or another comes ──▶ voter
//	voter ── unreachable, with a successor ─▶ Replaced ── absent for a day ───────────────────────▶ removed
//	Replaced ── loses its successor ────────▶ Demoted ── a newcomer arrives ──────────────────────▶ Replaced
//	Demoted or Replaced ── returns ─────────▶ voter
//
// The order of a replacement therefore does not matter. If the old machine goes first,
// it is Replaced when the newcomer is promoted. If the new one comes first, it is
// Surplus until the old one goes. Two newcomers in a row enlarge the cluster.
//
// # Votes
//
// Operators count machines, so every majority of the members should be a majority of the
// voters. That holds if all vote. It also holds if exactly one of an even number does
// not: three of four members include two of any three. Two rules keep to these cases:
//
//   - Only a Replaced member loses its vote. A failure alone changes nothing.
//   - If the voters are an even number, a member that has lost its vote gets it back, even
//     while it is away. The size of a majority stays the same, so this costs nothing.
//
// The exception is a cluster with several Replaced members. It cannot both survive the
// next failure and let the old machines form a majority, and it does the former.
//
// # Storage
//
// Machines are also replaced in the middle of an upgrade, and a replaced member must not
// block that upgrade. So records need no format level of their own: they are stored as
// join tokens that admit nobody, and that are hidden from users.
package replacement
