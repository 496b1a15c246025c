// Package remote connects a command to a cluster. AddFlags adds the connection flags,
// and Run turns a function into a cobra RunE that receives a Session. The Session
// prints results in the format that the user chose, and adds advice to errors.
package remote
