// Package lookup reads names from a cluster: the providers and consumers behind UUIDs, the lists for
// completion and suggestions, and the class, trait or owner that a user's spelling means. It prints
// nothing.
package lookup
