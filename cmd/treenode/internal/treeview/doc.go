// Package treeview renders provider trees for a terminal, with branches and a usage bar
// for each inventory.
//
// # Guarantees
//
//   - The same providers and options produce the same output.
//   - Names and other stored strings are escaped, so no control character reaches
//     the terminal.
//   - Every provider is rendered exactly once, regardless of input order, missing
//     parents or cycles.
//
// # Known limits
//
// Lines are not truncated to the terminal's width. Columns are aligned by counting
// characters, which is wrong for wide characters.
package treeview
