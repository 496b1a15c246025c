// Package wholefile writes files atomically: even after a power failure, a file has
// either its complete new content or its old content.
//
// Guarantees: a replacement file is synced before it is renamed into place, and its
// directory is synced before the call returns. All files are created with mode
// 0600.
//
// # Known limits
//
// A crash during Create can leave a partial file. In return, Create never
// overwrites a file that another process has created meanwhile.
package wholefile
