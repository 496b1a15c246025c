// Package session runs a command against a cluster. Run turns a function into a cobra RunE that
// receives a Session. The Session shows progress, prints results in the format that the user chose,
// and adds advice to errors. Package remote makes its connection.
package session
