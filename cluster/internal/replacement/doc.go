// Package replacement tracks which members have replaced which, and decides when an
// unreachable voter loses its vote. It does no I/O: package membership carries out the
// decisions.
//
// A member without a record is an ordinary voter, a newcomer that is catching up, or
// a node that is configured as a non-voter. The others are in one of three states:
//
//	newcomer ── promoted, and nobody is missing ──▶ Surplus ── a voter goes missing ──▶ voter
//	voter ── unreachable, with a successor ───────▶ Replaced ── absent for a day ─────▶ removed
//	voter ── unreachable, without one ────────────▶ Demoted ── a newcomer arrives ────▶ Replaced
//	Demoted or Replaced ── returns ───────────────▶ voter
//
// The order of a replacement therefore does not matter. If the old machine goes first,
// it is Replaced when the newcomer is promoted. If the new one comes first, it is
// Surplus until the old one goes.
//
// # Storage
//
// Machines are also replaced in the middle of an upgrade, and a replaced member must not
// block that upgrade. So records must be writable at every log level: they are stored as
// join tokens that admit nobody. Released versions hide all these tokens from users, and
// understand the one for Replaced. A released leader deletes the others, which at worst
// delays or cancels a removal.
package replacement
