// Package atomicfile replaces a file atomically, by renaming a temporary file.
//
// Guarantees: the temporary file is synced before the rename, so the target has either
// its old content or its complete new content.
//
// # Known limits
//
// A power failure can undo the rename, because the directory is not synced: not every
// platform of the client supports that. Package cluster/wholefile adds it.
package atomicfile
