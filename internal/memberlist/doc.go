// Package memberlist encodes the API addresses of a cluster's members, as nodes send them to clients.
//
// A request has the version of the client's list in [Header]. If the node's list has another version, the response
// has that version and the URLs in the same header, separated by spaces. Equal lists have equal versions on all nodes.
package memberlist
