// Package document reads YAML and JSON files.
//
// # Guarantees
//
//   - A file is one document, and no part of it is ignored. Trailing content,
//     unknown keys and duplicate keys are rejected with their line number.
//   - A string field gets exactly what was typed, even 1.10, 0012, no or 1e3.
//   - An empty value selects the default. Only [] and {} mean "none".
//   - A list entry that is indented too far is rejected, although YAML would join it to the text before it.
//   - JSON is parsed as JSON, so escapes written by other tools keep their meaning.
//
// # Known limits
//
// The dialect is YAML 1.1 as the YAML library reads it, with anchors and merge
// keys. Alias expansion is limited.
package document
