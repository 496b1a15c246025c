// Package usertoken generates and hashes the tokens of the users that a cluster stores.
//
// A token has 260 random bits, so a plain SHA-256 protects it, and verifying one is cheap. Clients
// generate tokens and send only the hash, which also makes the request safe to retry.
package usertoken
