// Package sealedarchive writes and reads archives that may be encrypted with a node's key. Automatic backups and
// those from the API have the same format.
package sealedarchive
