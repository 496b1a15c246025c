// Command figures runs the measurements in docs/reference/figures.md and writes their
// results into that page:
//
//	go run ./scripts/figures                    # all sections, about an hour
//	go run ./scripts/figures failover distance  # only these
//
// A section has a heading, a description, a command in a code block, and
// results. The Markdown table rows and notes ("- ") that the command prints
// replace the old results; its other output is only displayed. If the command
// fails, the section is unchanged. The README's table is updated to match.
// The section "Other measurements" is updated by hand.
//
// # Known limits
//
// It does not detect other load: measure on an idle machine.
package main
