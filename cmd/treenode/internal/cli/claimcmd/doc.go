// Package claimcmd implements the claim, usage and limit commands.
//
// A claim without a name is listed by its user and command, or by its user and ID. The login name stands in for a
// missing user. If two claims have one ID, the commands list both UUIDs.
//
// For a member, who can't cancel waiting claims, "claim release --mine" releases the jobs and timed claims, and then
// fails with forbidden. --mine and --user also cancel disconnected waiting claims, but do not count them.
//
// In CSV, a cell that starts like a formula gets a leading apostrophe, so that a spreadsheet shows it as text.
package claimcmd
