// Package reloader makes a running node follow its files. Every file that a node reloads uses it.
//
// # Guarantees
//
//   - Every poll reads the files and checks their permissions. Sizes and times play no part.
//   - A change is applied once two consecutive polls have read the same content, because a partly written file
//     may be valid.
//   - After a failure, the last good content stays in use, and the reload is retried at every poll until it succeeds.
//     The exception is a deleted file that lets clients in: see Reloader.AccessFile.
//   - A failure is reported once, and again only if both the files and the error change.
//
// # Known limits
//
// A read that hangs, as on a file server that is down, is not reported. It delays only the reloads of its own files.
package reloader
