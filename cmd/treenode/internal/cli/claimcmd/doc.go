// Package claimcmd implements the claim, usage and limit commands.
package claimcmd
