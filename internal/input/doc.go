// Package input parses files as people, editors, spreadsheets and other tools save
// them. Every file that the product reads goes through it: YAML and JSON through
// the subpackage document, certificates through PEM, tokens and passwords through
// Secret, lists through List, and everything else through Text. Numbers, durations
// and booleans each have one parser, used everywhere: ParseNumber (with Integer,
// Natural and Ratio), Duration and Bool.
//
// # Guarantees
//
//   - Byte-order marks, UTF-16 with such a mark, and line endings do not affect the result.
//   - Invalid content is never skipped. It is rejected with an *Error that names
//     the file and line.
//   - No error quotes a secret.
//
// # Known limits
//
// Content is held in memory, so the caller must limit its size. Legacy code pages
// are rejected, never guessed.
package input
