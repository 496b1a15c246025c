// Package limitread reads input whole, and fails if it exceeds a limit. It never returns a truncated input.
package limitread
