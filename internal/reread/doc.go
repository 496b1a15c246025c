// Package reread keeps a value from a file current, without depending on the file's server.
package reread
