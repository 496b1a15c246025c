// Package idset represents the ids of numbered inventories: numbers, IPv4 addresses and IPv6 addresses.
//
// Only the API and the clients parse text, so replicas do not depend on a parser. The log and snapshots store List and
// Ranges as they are, so their layout never changes: each id is 16 bytes, big-endian.
package idset
